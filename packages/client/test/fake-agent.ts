import { createServer, type Socket } from 'node:net';
import { decodeMultiStream } from '@msgpack/msgpack';

/** A received request. */
interface Received {
  readonly command: string;
  readonly seq: number;
  readonly socket: Socket;
}

/** Responds to a request. The fake agent ignores request bodies. */
export type Script = (request: Received) => void;

export const ok = (seq: number) => header(seq, '');

/** Returns a response header in hex. Works only for small sequence numbers. */
export function header(seq: number, error: string): string {
  const text = Buffer.from(error);
  const length =
    text.length < 32
      ? (0xa0 + text.length).toString(16)
      : `d9${text.length.toString(16).padStart(2, '0')}`;
  return `82a54572726f72${length}${text.toString('hex')}a3536571${seq.toString(16).padStart(2, '0')}`;
}

/** Starts a scripted agent. It handles the handshake itself. */
export async function startFakeAgent(script: Script) {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => {});
    void answer(socket, script).catch(() => undefined);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as { port: number };
  return {
    address: `127.0.0.1:${port}`,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

async function answer(socket: Socket, script: Script): Promise<void> {
  for await (const object of decodeMultiStream(socket)) {
    const { Command: command, Seq: seq } = object as { Command?: string; Seq: number };
    if (command === 'handshake') say(socket, ok(seq));
    else if (command !== undefined) script({ command, seq, socket });
  }
}

export function say(socket: Socket, ...hex: string[]): void {
  socket.write(Buffer.from(hex.join(''), 'hex'));
}
