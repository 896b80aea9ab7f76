import { MessageChannel, receiveMessageOnPort } from 'node:worker_threads';
import { largeBuffer } from '../../wire/free-bytes.js';
import type { EngineCommand, EngineNotice } from '../protocol.js';
import type { Intercept } from '../world.js';
import { openThread } from './open-thread.js';

/** The application's side of the engine. */
export interface EngineHost {
  /** The engine takes ownership of the bytes in a `respond` or `batch` command. */
  send(commands: readonly EngineCommand[]): void;
  /** Terminates the engine thread and waits for it to exit. */
  stop(): Promise<void>;
}

export interface HostListener {
  notices(batch: readonly EngineNotice[]): void;
  /** Called when the engine thread has exited. `cause` is undefined after a clean shutdown. */
  ended(cause: Error | undefined): void;
}

/**
 * Processed batches are acknowledged in groups of this size, because every command wakes the engine
 * thread. The engine allows twice as many unacknowledged batches.
 */
const batchesPerAck = 4;

/**
 * Runs an engine in its own thread, so that a busy application does not make this node look failed.
 */
export function workerHost(listener: HostListener): EngineHost {
  const worker = openThread();
  // The worker's own port isn't private. Under `node --watch`, Node.js reports imports through it.
  const { port1: port, port2: enginePort } = new MessageChannel();
  worker.postMessage(enginePort, [enginePort]);
  let cause: Error | undefined;
  const ended = new Promise<void>((resolve) => {
    worker.once('exit', (code) => {
      // The thread's last notices may still be in the channel.
      for (let last = receiveMessageOnPort(port); last; last = receiveMessageOnPort(port))
        listener.notices(last.message);
      port.close();
      resolve();
      listener.ended(cause ?? (code === 0 ? undefined : new Error(`its thread exited (${code})`)));
    });
  });
  worker.on('error', (error: Error) => {
    cause = error;
  });
  port.on('messageerror', (error) => {
    cause = error;
    void worker.terminate();
  });
  let batches = 0;
  /** Each message has a cost, so acknowledgments go along with commands if they can. */
  const send = (commands: readonly EngineCommand[]): void => {
    const all = batches === 0 ? commands : [{ type: 'received', batches }, ...commands];
    batches = 0;
    port.postMessage(all, commands.flatMap(movedBytes));
  };
  port.on('message', (batch: readonly EngineNotice[]) => {
    listener.notices(batch);
    batches += 1;
    if (batches === batchesPerAck) setImmediate(() => batches > 0 && send([]));
  });

  return {
    send,
    stop: async () => {
      await worker.terminate();
      await ended;
    },
  };
}

function movedBytes(command: EngineCommand): ArrayBuffer[] {
  if (command.type === 'batch') return largeBuffer(command.content);
  return command.type === 'respond' ? largeBuffer(command.payload) : [];
}

/**
 * Runs an engine in the application's own thread. It needs less memory, but a busy application
 * blocks it.
 */
export function inlineHost(listener: HostListener, intercept?: Intercept): EngineHost {
  let isEnded = false;
  const end = (cause: Error | undefined): void => {
    if (isEnded) return;
    isEnded = true;
    listener.ended(cause);
  };
  // Loaded lazily, because applications that run the engine in a worker don't need this code.
  const starting = import('./serve.js').then(({ EngineServer }) => {
    const server = new EngineServer(
      {
        post: (batch) => {
          listener.notices(batch);
          server.receive([{ type: 'received', batches: 1 }]);
        },
        close: () => end(undefined),
      },
      intercept,
    );
    return server;
  });
  const fail = (error: unknown): void =>
    end(error instanceof Error ? error : new Error(String(error)));
  starting.catch(fail);
  return {
    send: (commands) => {
      starting.then((server) => server.receive(commands)).catch(fail);
    },
    stop: async () => undefined,
  };
}
