import { type CallFunctions, type HandlerContext, oneAtATime, reasonOf } from '@tserf/agent/plugin';
import type { TransferHost } from '../content/fetch.js';
import type { FileTransfer } from '../content/file-transfer.js';
import type { Engine } from '../engine/engine.js';
import type { RolloutKind, RolloutProtocol } from '../protocol/kind.js';
import { viewOf } from './view.js';

/** Answers other members. */
export function queryFunctions(
  { command, noun }: RolloutKind,
  engine: Engine,
  transfer: FileTransfer,
): CallFunctions<RolloutProtocol['queries']> {
  // A repeated message must not overtake the first one while its signature is checked and recorded.
  const inTurn = oneAtATime();
  return {
    message: (message) => inTurn(() => engine.answer(message)),
    async digest(digest) {
      await engine.answer(digest);
    },
    async chunk(request, call) {
      const chunk = await transfer.read(request, call.from);
      if (chunk.status === 'sent') call.attach(chunk.bytes, { transfer: true });
      return chunk.status;
    },
    history: ({ sinceMs }) => engine.history(sinceMs),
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
    async askChunk(member, request, { timeoutMs, signal }) {
      const options = { nodes: [member], timeoutMs, signal };
      try {
        for await (const reply of context.ask(protocol.queries.chunk, request, options)) {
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
