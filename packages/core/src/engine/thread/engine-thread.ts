import { parentPort } from 'node:worker_threads';
import { largeBuffer } from '../../wire/free-bytes.js';
import type { EngineCommand, EngineNotice } from '../protocol.js';
import { EngineServer } from './serve.js';

// The entry of the engine's thread: connects the thread's port to an `EngineServer`.
const port = parentPort;
if (port === null) throw new Error('engine-thread.js must run in a worker thread');

/** The bytes of a large answer to a query move to the other thread: this one does not need them any more. */
function movedBytes(notice: EngineNotice): ArrayBuffer[] {
  return notice.type === 'queryResponse' ? largeBuffer(notice.payload) : [];
}

const server = new EngineServer({
  post: (batch) => port.postMessage(batch, batch.flatMap(movedBytes)),
  close: () => port.close(),
});
port.on('message', (commands: readonly EngineCommand[]) => server.receive(commands));
