import type { EventResult } from '@tserf/client/protocol';
import type { CommandContext, RpcClient } from '@tserf/command';
import {
  agentFlags,
  bool,
  CommandError,
  defineCommand,
  type FlagTable,
  findTargets,
  printText,
  showValue,
  toFlag,
  withAgent,
} from '@tserf/command';
import { findAgents, printFailure, printResult } from '@tserf/command/experimental';
import { onlyTserf, pause, targetedEvent } from '@tserf/core/internal';
import { type Absence, watchAwaited } from './event-wait.js';
import { mayExceedPacket, payloadFlag, readPayload } from './payload.js';
import { streamUpdates } from './query-updates.js';
import { isSigned, signFlags, signPayload } from './sign-payload.js';

const flags = {
  ...toFlag,
  wait: bool(
    'Wait until the handlers have finished, for up to ten minutes, and show the result from each member. Fails if a handler fails or no handler runs.',
    false,
  ),
  coalesce: bool(
    'If several events with this name arrive within a second of each other, let Serf-style scripts and handlers with "coalesce" skip all but the newest. Default: true, or false with -to, -wait or -sign.',
    true,
  ),
  ...signFlags,
  ...payloadFlag,
  ...agentFlags,
} satisfies FlagTable;

type EventContext = CommandContext<typeof flags>;

interface Event {
  readonly name: string;
  readonly payload: Uint8Array | undefined;
}

export const command = defineCommand({
  usage: 'event [options] name [payload]',
  description: [
    'Sends a user event to all members of the cluster, or to the tserf members selected by -to (Serf members never receive targeted events). Each agent runs its event handlers and forwards the event to "tserf monitor" and other RPC clients.',
    'The name and payload together are limited to about 500 bytes, unless the agents are configured otherwise.',
  ],
  flags,
  hasPayload: true,
  examples: [
    ['tserf event deploy v1.42', 'Start a deployment on all members.'],
    [
      'tserf event -wait deploy v1.42',
      'Wait for the handlers and show the result from each member.',
    ],
    ['tserf event -to role=web deploy v1.42', 'Deploy to the web servers only.'],
    ['date | tserf event -payload-file=- started', 'Read the payload from a pipe.'],
  ],
  async run(context) {
    const { flags, io } = context;
    const [name = '', argument] = context.args;
    let payload = await readPayload(argument, flags['payload-file'], io);
    return withAgent(
      context,
      'Error sending event',
      async (client) => {
        if (isSigned(flags)) {
          const command = { action: 'event', resource: name, to: flags.to };
          payload = await signPayload(context, client, command, payload);
        }
        if (flags.wait) return sendAndWait({ name, payload }, client, context);
        if (isTargeted(context)) return sendTargeted({ name, payload }, client, context);
        const { coalesce } = flags;
        await client.event(name, payload, { coalesce });
        const text = `Event '${name}' dispatched! Coalescing enabled: ${coalesce}`;
        const note = mayExceedPacket(name, payload)
          ? 'Warning: the event may not fit in a gossip packet, and then takes minutes to reach the other members.'
          : undefined;
        return { text, json: { name, coalesce }, note };
      },
      { scope: 'cluster' },
    );
  },
});

/**
 * Signed events are always sent as targeted events: they are too large for a Serf user event, and
 * Serf's handlers could not read them.
 */
function isTargeted({ flags }: EventContext): boolean {
  return Object.keys(flags.to).length > 0 || isSigned(flags);
}

/** Returns the selected members, and query filters that reach them but exclude Serf members. */
function withoutSerf({ names, filters }: Awaited<ReturnType<typeof findTargets>>) {
  const filterTags = { ...filters.filterTags, ...onlyTserf };
  return { missing: new Set(names), filters: { ...filters, filterTags } };
}

/**
 * Sends an event to the members that `-to` selects, and prints who received it. Fails if no member
 * did.
 */
async function sendTargeted(
  event: Event,
  client: RpcClient,
  context: EventContext,
): Promise<number> {
  const { name, payload } = event;
  const { missing, filters } = withoutSerf(await findTargets(client, context.flags.to));
  const received: string[] = [];
  const ask = () =>
    client.query(targetedEvent(name).name, payload, { ...filters, requestAck: true });
  const end = await streamUpdates(ask, client, context.io, {
    onStart: () => printText(context, `Event '${name}' dispatched`),
    onUpdate({ from }) {
      received.push(from);
      missing.delete(from);
      printText(context, `Received by '${showValue(from)}'`);
    },
    isDone: () => missing.size === 0,
  });
  if (end === 'interrupted') return 1;
  for (const node of missing)
    printText(context, `Not received by '${showValue(node)}': ${noResponseReason}`);
  printResult(context, undefined, { name, received, missing: [...missing] });
  if (received.length > 0) return 0;
  return printFailure(context, 'Error sending event', 'no member received it');
}

const noResponseReason = 'it runs Serf or did not respond';

/** How long to wait for members to acknowledge the subscription to results. */
const readyMs = 2_000;
const maxWaitMs = 600_000;

const absenceReasons: Record<Absence, string> = {
  gone: 'it has left or failed',
  silent: 'it is not an agent, or does not respond',
};

/**
 * Subscribes to the handler results for the next event with this name, sends the event, and prints
 * the results.
 */
async function sendAndWait(
  event: Event,
  client: RpcClient,
  context: EventContext,
): Promise<number> {
  const { name, payload } = event;
  const { eventResultsQuery, parseEventResults } = await import('@tserf/client/protocol');
  const agents = await findAgents(client, context.flags.to, context.io);
  const { missing, filters } = withoutSerf(agents);
  const reports = await client.query(eventResultsQuery, Buffer.from(name), {
    ...filters,
    requestAck: true,
    timeoutMs: maxWaitMs,
  });
  const busy = new Set<string>();
  const results = new Map<string, readonly EventResult[]>();
  const allReady = new AbortController();
  const read = async () => {
    for await (const report of reports) {
      const { from } = report;
      missing.delete(from);
      if (report.type === 'ack') {
        if (!agents.leftOut.includes(from)) busy.add(from);
        if (missing.size === 0) allReady.abort();
        continue;
      }
      const result = parseEventResults(report.text);
      if (result === undefined)
        throw new CommandError(
          `the result from '${showValue(from)}' cannot be read (is another version of tserf running there?)`,
        );
      results.set(from, result);
      printText(context, `${showValue(from)}: ${resultText(result)}`);
      busy.delete(from);
      if (busy.size === 0) break;
    }
  };
  const send = async () => {
    await pause(readyMs, allReady.signal);
    if (isTargeted(context)) await client.query(targetedEvent(name).name, payload, filters);
    else await client.event(name, payload, { coalesce: false });
    printText(context, `Event '${name}' dispatched`);
    if (busy.size === 0) await reports.stop();
  };
  const absent = new Map<string, Absence>();
  const ended = new AbortController();
  const watch = () =>
    watchAwaited(client, busy, ended.signal, (node, absence) => {
      absent.set(node, absence);
      busy.delete(node);
      if (busy.size === 0) void reports.stop();
    });
  await Promise.all([read().finally(() => ended.abort()), send().then(watch)]);

  for (const node of missing)
    printText(context, `${showValue(node)}: no result, ${noResponseReason}`);
  for (const [node, absence] of absent)
    printText(context, `${showValue(node)}: no result, ${absenceReasons[absence]}`);
  for (const node of busy) printText(context, `${showValue(node)}: no result after ten minutes`);
  const all = [...results.values()].flat();
  const json = [...results].map(([node, handlers]) => ({
    node,
    handlers: handlers.map(resultJson),
  }));
  printResult(context, undefined, {
    name,
    results: json,
    missing: [...missing, ...absent.keys(), ...busy],
  });
  if (all.every(({ outcome }) => outcome === 'unhandled'))
    return printFailure(context, 'Error', `no member handled '${name}'`);
  const isComplete = missing.size + absent.size + busy.size === 0;
  return isComplete && all.every(({ outcome }) => outcome !== 'failed') ? 0 : 1;
}

function resultText(results: readonly EventResult[]): string {
  const texts = results.map(
    ({ handler, outcome, error }) => `${handler} ${outcome}${error ? `: ${error}` : ''}`,
  );
  return showValue(texts.join('; ')) || 'no handler for this event';
}

function resultJson({ handler, outcome, error }: EventResult) {
  return { handler, outcome, error: error ?? null };
}
