import { bool, duration, integer, printText, showValue, toJson } from '@tserf/command';
import { progressFlag, stepPrinter } from '@tserf/command/operations';
import type { Fault, Recovery, Rehearsal, TimedSighting } from '../index.js';
import { defineEngineCommand } from './common/engine.js';
import { dryRunFlag, planResult, refreshSetup } from './common/making.js';

/** The faults of `@tserf/docker-tools`, which is loaded only when the command runs, and their end. */
const actions: readonly (Fault | 'heal')[] = ['pause', 'kill', 'cut', 'lossy', 'heal'];

export const command = defineEngineCommand({
  usage: 'docker cluster chaos [options] name pause|kill|cut|lossy|heal [node ...]',
  description: [
    'Rehearses a failure: lets nodes fail, shows when each of the others notices, repairs the nodes, and shows when they are seen alive again.',
    '"pause" stops the processes of a node, as a machine without free CPU would. "kill" kills them without a graceful leave. "cut" separates the chosen nodes from the others, and "lossy" loses some of the packets between them. With -keep, the nodes stay like that until "heal".',
    '"cut" and "lossy" need root, iptables and nsenter on the machine of the engine. Their rules are in the containers\' own network, so they disappear with the containers.',
    'What the agents notice is read from their logs, so their log level must be INFO or lower, as it is by default.',
  ],
  flags: {
    loss: integer('PERCENT', 'How many packets between a lossy node and the others get lost.', 30),
    for: duration(
      'DURATION',
      'Repair the nodes after this time, even if not all others have noticed. Default: 30s.',
      30_000,
    ),
    keep: bool('Do not repair the nodes.', false),
    timeout: duration(
      'DURATION',
      'How long the agents may take to find each other after the repair. Default: 2m.',
      120_000,
    ),
    ...progressFlag,
    ...dryRunFlag,
  },
  examples: [
    ['tserf docker cluster chaos lab kill lab-002', 'How long until all notice a crash?'],
    ['tserf docker cluster chaos lab cut lab-001 lab-002', 'Split the cluster in two.'],
    ['tserf docker cluster chaos lab lossy lab-003 -loss=50 -for=1m', 'Try a bad connection.'],
  ],
  check({ args: [, action, ...nodes], flags: { loss } }) {
    if (!(actions as readonly unknown[]).includes(action))
      return `Expected a cluster and one of: ${actions.join(', ')}.`;
    if (action === 'heal' && nodes.length > 0)
      return '"heal" repairs all nodes. Leave out their names.';
    if (action !== 'heal' && nodes.length === 0)
      return `Expected names of nodes after "${action}".`;
    return loss < 1 || loss > 100 ? '-loss is 1 to 100.' : undefined;
  },
  async run(context, session) {
    const { args, flags, io } = context;
    const [name = '', word, ...nodes] = args;
    const action = word as Fault | 'heal';
    const { tools, engine, signal } = session;
    const { keep: keepsFault } = flags;
    if (flags['dry-run']) {
      const steps =
        action === 'heal'
          ? await tools.previewHeal(engine, name)
          : await tools.previewRehearsal(engine, name, nodes, action, { keepsFault });
      return planResult(steps);
    }
    const options = {
      signal,
      timeoutMs: flags.timeout,
      onStep: stepPrinter(io, flags.progress),
      onSighting: (sighting: TimedSighting) => printText(context, sightingText(sighting)),
    };
    if (action === 'heal') {
      const recovery = await tools.watchRecovery(engine, name, options);
      await refreshSetup(session, name, io);
      return { text: recoveryText(recovery), json: toJson(recovery) };
    }
    const rehearsal = await tools.rehearseFailure(engine, name, nodes, action, {
      ...options,
      lossPercent: flags.loss,
      lastsMs: flags.for,
      keepsFault,
    });
    if (!keepsFault) await refreshSetup(session, name, io);
    const next = keepsFault
      ? `Repair with: tserf docker cluster chaos ${name} heal`
      : recoveryText(rehearsal);
    return { text: `${detectionText(rehearsal, flags.for)}\n${next}`, json: toJson(rehearsal) };
  },
});

const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`;

function sightingText({ afterMs, observer, member, status }: TimedSighting): string {
  const what = status === 'suspect' ? 'gets no answer from' : 'sees';
  const state = status === 'suspect' ? '' : ` ${status}`;
  return `${seconds(afterMs).padStart(7)}  ${observer} ${what} ${showValue(member)}${state}`;
}

function detectionText({ detectedMs }: Rehearsal, lastedMs: number): string {
  return detectedMs === undefined
    ? `After ${seconds(lastedMs)}, not all others had reported a failure.`
    : `All others had noticed after ${seconds(detectedMs)}.`;
}

function recoveryText({ recoveredMs }: Recovery): string {
  return recoveredMs === undefined
    ? 'All agents see each other.'
    : `All agents see each other again, ${seconds(recoveredMs)} after the repair began.`;
}
