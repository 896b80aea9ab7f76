import { setImmediate as nextTurn } from 'node:timers/promises';
import { z } from 'zod';
import { Calls } from '../../src/cluster/calls/calls.js';
import { withDeclarations } from '../../src/cluster/calls/declared-calls.js';
import { defineCall } from '../../src/cluster/calls/define-call.js';
import { ClusterError, ResponderError } from '../../src/cluster/cluster-error.js';
import type { CallCommand } from '../../src/engine/protocol.js';
import type { SerfMember } from '../../src/serf/member.js';
import { Metrics } from '../../src/swim/metrics.js';
import { nodeMetrics } from '../../src/swim/node-metrics.js';
import { DecodeError } from '../../src/wire/decode-error.js';
import {
  decodePipelineMessages,
  encodeMessages,
  type PipelineMessage,
} from '../../src/wire/pipeline-messages.js';

const declared = defineCall({ name: 'declared', input: z.object({ count: z.int() }) });

/**
 * Gives a batch to a node that has a request and a stream open to its sender. Nothing may throw,
 * and both must end with a ClusterError or a result.
 */
export async function takeBatch(input: Uint8Array): Promise<string> {
  let messages: PipelineMessage[];
  try {
    messages = decodePipelineMessages(input);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return error.code;
  }
  const sent: CallCommand[] = [];
  const calls = newCalls((batches) => sent.push(...batches));
  const outcomes = [
    calls.sent.send('b', 'get'),
    Array.fromAsync(calls.sent.stream('b', 'list')),
  ].map((result) => result.then(() => 'ok', codeOf));
  await nextTurn();
  const written = () => sent.flatMap(({ content }) => decodePipelineMessages(content));
  const ids = written().map((message) => ('id' in message ? message.id : 0));
  const { payload: content } = encodeMessages(
    messages.flatMap((each) => ('id' in each ? { ...each, id: ids[each.id - 1] ?? each.id } : [])),
  );
  const arrival = { from: 'b', replyTo: undefined, arrived: Date.now(), stalledMs: 100 };

  calls.handleNotice({ type: 'batch', content, ...arrival });
  await nextTurn();
  for (const { batch } of [...sent])
    calls.handleNotice({ type: 'batchSettled', batch, failure: undefined });
  calls.end(new ClusterError('SHUT_DOWN', ''));

  await calls.idle();
  return [...(await Promise.all(outcomes)), ...new Set(written().map(({ type }) => type))].join();
}

function newCalls(send: (batches: readonly CallCommand[]) => void): Calls {
  const calls = new Calls({
    responseLimitBytes: 1_024,
    member: () => ({ status: 'alive' }) as SerfMember,
    owners: { ownerOf: () => undefined, ownersOf: () => [] },
    metrics: new Metrics(nodeMetrics),
    tracing: true,
    assertRunning() {},
    afterTurn: queueMicrotask,
    debug() {},
    warn() {},
    send,
  });
  calls.received.add('get', ({ payload }) => payload);
  calls.received.add('hang', () => new Promise(() => {}));
  calls.received.add('throw', () => Promise.reject(new Error('no')));
  calls.received.add('list', async function* () {
    yield* 'abc';
  });
  withDeclarations(calls.named).onRequest(declared, () => {});
  calls.received.open();
  return calls;
}

function codeOf(error: unknown): string {
  if (error instanceof ResponderError) return 'coded';
  if (!(error instanceof ClusterError)) throw error;
  return error.code;
}
