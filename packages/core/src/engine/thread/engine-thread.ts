import { type MessagePort, parentPort } from 'node:worker_threads';
import { largeBuffer } from '../../wire/free-bytes.js';
import type { EngineCommand, EngineNotice } from '../protocol.js';
import { EngineServer } from './serve.js';

// Entry point of the engine thread. Connects the port that the host sends to an `EngineServer`.
if (parentPort === null) throw new Error('engine-thread.js must run in a worker thread');

parentPort.once('message', (port: MessagePort) => {
  const server = new EngineServer({
    post: (batch) => port.postMessage(batch, batch.flatMap(movedBytes)),
    close: () => port.close(),
  });
  port.on('message', (commands: readonly EngineCommand[]) => server.receive(commands));
});

/** Large contents are transferred instead of copied, since this thread no longer needs them. */
function movedBytes(notice: EngineNotice): ArrayBuffer[] {
  if (notice.type === 'batch') return largeBuffer(notice.content);
  return notice.type === 'queryResponse' ? largeBuffer(notice.payload) : [];
}
