import { bool, duration, integer, printText, showValue, toJson } from '@tserf/command';
import { progressFlag, stepPrinter } from '@tserf/command/operations';
import type { Fault, Recovery, Rehearsal } from '../chaos/rehearse.js';
import { previewRehearsal, rehearseFailure, watchRecovery } from '../chaos/rehearse.js';
import type { TimedSighting } from '../chaos/watch.js';
import { previewHeal } from '../cluster/preview.js';
import { dryRunFlag, planResult, updateSetupFile } from './common/creation.js';
import { defineEngineCommand } from './common/engine.js';
import { announceEngine } from './common/engine-notice.js';

const actions: readonly (Fault | 'heal')[] = ['pause', 'kill', 'cut', 'lossy', 'heal'];

export const command = defineEngineCommand({
  usage: 'docker cluster chaos [options] name pause|kill|cut|lossy|heal [node ...]',
  description: [
    'Injects a fault into nodes and shows when each of the others detects it. Then repairs the nodes and shows when they are seen alive again.',
    '"pause" freezes the processes of a node, like a CPU-starved machine. "kill" kills them without a graceful leave. "cut" partitions the chosen nodes from the others, and "lossy" drops some of the packets between them. With -keep, the fault stays in place until "heal".',
    '"cut" and "lossy" require root, iptables and nsenter on the Docker host, and so does healing them. Their rules live in the network namespaces of the containers and disappear with them.',
    'Status changes are read from the agent logs, so the log level must be INFO (the default) or lower.',
  ],
  flags: {
    loss: integer(
      'PERCENT',
      'Percentage of packets to drop between a lossy node and the others.',
      30,
    ),
    for: duration(
      'DURATION',
      'Repair the nodes after this time, even if some nodes have not detected the fault yet. Default: 30s.',
      30_000,
    ),
    keep: bool('Do not repair the nodes.', false),
    timeout: duration(
      'DURATION',
      'How long to wait for the agents to find each other after the repair. Default: 2m.',
      120_000,
    ),
    ...progressFlag,
    ...dryRunFlag,
  },
  examples: [
    ['tserf docker cluster chaos lab kill lab-002', 'Measure how fast a crash is detected.'],
    ['tserf docker cluster chaos lab cut lab-001 lab-002', 'Split the cluster in two.'],
    ['tserf docker cluster chaos lab lossy lab-003 -loss=50 -for=1m', 'Simulate a bad connection.'],
  ],
  check({ args: [, action, ...nodes], flags: { loss } }) {
    if (!(actions as readonly unknown[]).includes(action))
      return `Expected a cluster and one of: ${actions.join(', ')}.`;
    if (action === 'heal' && nodes.length > 0)
      return '"heal" repairs all nodes. Omit the node names.';
    if (action !== 'heal' && nodes.length === 0) return `Expected node names after "${action}".`;
    return loss < 1 || loss > 100 ? '-loss must be between 1 and 100.' : undefined;
  },
  async run(context, session) {
    const { args, flags, io } = context;
    const [name = '', word, ...nodes] = args;
    const action = word as Fault | 'heal';
    const { engine, signal } = session;
    const { keep: keepsFault } = flags;
    if (flags['dry-run']) {
      const steps =
        action === 'heal'
          ? await previewHeal(engine, name)
          : await previewRehearsal(engine, name, nodes, action, { keepsFault });
      return planResult(steps);
    }
    const options = {
      signal,
      timeoutMs: flags.timeout,
      onStep: stepPrinter(io, flags.progress),
      onSighting: (sighting: TimedSighting) => printText(context, sightingText(sighting)),
    };
    if (action === 'heal') {
      const recovery = await watchRecovery(engine, name, options);
      await updateSetupFile(session, name, io);
      return { text: recoveryText(recovery), json: toJson(recovery) };
    }
    announceEngine(io, engine.name, flags.progress);
    const rehearsal = await rehearseFailure(engine, name, nodes, action, {
      ...options,
      lossPercent: flags.loss,
      lastsMs: flags.for,
      keepsFault,
    });
    if (!keepsFault) await updateSetupFile(session, name, io);
    const next = keepsFault
      ? `Repair with: tserf docker cluster chaos ${name} heal`
      : recoveryText(rehearsal);
    return { text: `${detectionText(rehearsal, flags.for)}\n${next}`, json: toJson(rehearsal) };
  },
});

const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`;

function sightingText({ afterMs, observer, member, status }: TimedSighting): string {
  const what = status === 'suspect' ? 'gets no response from' : 'sees';
  const state = status === 'suspect' ? '' : ` ${status}`;
  return `${seconds(afterMs).padStart(7)}  ${observer} ${what} ${showValue(member)}${state}`;
}

function detectionText({ detectedMs }: Rehearsal, lastedMs: number): string {
  return detectedMs === undefined
    ? `After ${seconds(lastedMs)}, not all other nodes had reported a failure.`
    : `All other nodes detected the failure after ${seconds(detectedMs)}.`;
}

function recoveryText({ recoveredMs }: Recovery): string {
  return recoveredMs === undefined
    ? 'All agents see each other.'
    : `All agents see each other again, ${seconds(recoveredMs)} after the repair began.`;
}
