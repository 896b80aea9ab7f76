import { reasonOf } from '@tserf/agent/experimental';
import { type CallFunctions, type HandlerContext, nodesWithPlugin } from '@tserf/agent/plugin';
import type { Transfer, TransferHost } from '../content/transfer.js';
import type { Engine } from '../engine/engine.js';
import type { RolloutKind, RolloutProtocol } from '../protocol/kind.js';
import { viewOf } from './view.js';

/** Timeout for `locate` queries. Members that run Serf instead of tserf never reply. */
const locateLimitMs = 3_000;

/** Creates the handlers for queries from other members. */
export function queryFunctions(
  { command, noun, canRestart, logsCommand }: RolloutKind,
  engine: Engine,
  transfer: Transfer,
): CallFunctions<RolloutProtocol['queries']> {
  return {
    ...engine.messages,
    locate: ({ manifest }, { from }) => transfer.stateFor(manifest, from),
    async batch(request, call) {
      const reply = await transfer.read(request, call.from);
      if (reply.status === 'sent') call.attach(reply.bytes, { transfer: true });
      return reply.status;
    },
    view: () => viewOf(engine, { command, noun, canRestart, logsCommand }),
  };
}

/** Implements the host that `Transfer` uses to fetch files from other members. */
export function transferHost(
  context: HandlerContext,
  { plugin, protocol }: RolloutKind,
): TransferHost {
  return {
    get self() {
      return context.self;
    },
    members: () => context.members(),
    count: (counter, by) => context.count(counter, by),
    peers: async () => nodesWithPlugin(await context.inventory(), plugin).map(({ name }) => name),
    async *askHolders(nodes, manifest) {
      const options = { nodes, timeoutMs: locateLimitMs, signal: context.signal };
      for await (const reply of context.ask(protocol.queries.locate, { manifest }, options)) {
        if (reply.status === 'ok') yield { from: reply.from, state: reply.output };
        else if (reply.code === 'NO_PLUGIN') yield { from: reply.from, state: 'missing' };
      }
    },
    async askBatch(member, request, { timeoutMs, signal }) {
      const options = { nodes: [member], timeoutMs, signal };
      try {
        for await (const reply of context.ask(protocol.queries.batch, request, options)) {
          if (reply.status !== 'ok') return undefined;
          const { output: status, bytes } = reply;
          return status === 'sent' ? { status, bytes } : { status };
        }
      } catch (error) {
        // The member may have just left. The caller will try another one.
        context.log.debug(`cannot fetch files from ${member}: ${reasonOf(error)}`);
      }
      return undefined;
    },
  };
}
