import { type CallFunctions, type HandlerContext, reasonOf } from '@tserf/agent/plugin';
import type { TransferHost } from '../content/fetch.js';
import type { FileTransfer } from '../content/file-transfer.js';
import type { Engine } from '../engine/engine.js';
import type { FileState } from '../protocol/file-ref.js';
import type { RolloutKind, RolloutProtocol } from '../protocol/kind.js';
import { protocolVersion } from '../protocol/messages.js';
import { viewOf } from './view.js';

/** How long members have to say whether they have a file. Members that run Serf never do. */
const locateLimitMs = 3_000;

/** Answers other members. */
export function queryFunctions(
  { command, noun }: RolloutKind,
  engine: Engine,
  transfer: FileTransfer,
): CallFunctions<RolloutProtocol['queries']> {
  return {
    ...engine.messages,
    locate: ({ file }, { from }) => transfer.stateFor(file, from),
    async chunk(request, call) {
      const chunk = await transfer.read(request, call.from);
      if (chunk.status === 'sent') call.attach(chunk.bytes, { transfer: true });
      return chunk.status;
    },
    view: () => viewOf(engine, { command, noun }),
  };
}

/** Lets the file transfer ask other members for chunks. */
export function transferHost(context: HandlerContext, { protocol }: RolloutKind): TransferHost {
  return {
    get self() {
      return context.self;
    },
    members: () => context.members(),
    count: (counter) => context.count(counter),
    async askHolders(nodes, file) {
      const message = { file, protocol: protocolVersion } as const;
      const holders = new Map<string, FileState>();
      const options = { nodes, timeoutMs: locateLimitMs, signal: context.signal };
      for await (const reply of context.ask(protocol.queries.locate, message, options)) {
        if (reply.status === 'ok') holders.set(reply.from, reply.output);
        else if (reply.code === 'NO_PLUGIN') holders.set(reply.from, 'missing');
      }
      return holders;
    },
    async askChunk(member, request, { timeoutMs, signal }) {
      const message = { ...request, protocol: protocolVersion } as const;
      const options = { nodes: [member], timeoutMs, signal };
      try {
        for await (const reply of context.ask(protocol.queries.chunk, message, options)) {
          if (reply.status !== 'ok') return undefined;
          const { output: status, bytes } = reply;
          return status === 'sent' ? { status, bytes } : { status };
        }
      } catch (error) {
        // The member may have just left. Another one will do.
        context.log.debug(`cannot ask ${member} for a chunk: ${reasonOf(error)}`);
      }
      return undefined;
    },
  };
}
