import { createServer, type Server, type Socket } from 'node:net';
import { decodeMultiStream, encode } from '@msgpack/msgpack';

/** A faulty reply to one request. */
export interface FaultyReply {
  /** The bytes to send. `seq` is the sequence number of the request. */
  readonly bytes: (seq: number) => Uint8Array;
  /** Whether the peer then closes the connection. */
  readonly closes: boolean;
}

/** The bodies of valid replies. Replies to all other commands consist of a header only. */
const replies: Readonly<Record<string, unknown>> = {
  join: { Num: 1 },
  members: memberList(),
  'members-filtered': memberList(),
  stats: { agent: { name: 'n1' } },
  'get-coordinate': {
    Coord: { Adjustment: 0, Error: 0, Height: 0, Vec: [0, 0, 0, 0, 0, 0, 0, 0] },
    Ok: true,
  },
  ...Object.fromEntries(
    ['install-key', 'use-key', 'remove-key', 'list-keys'].map((name) => [
      name,
      { Keys: { k: 1 }, Messages: {}, NumErr: 0, NumNodes: 1, NumResp: 1 },
    ]),
  ),
};

/** A fake agent that sends valid replies, except to one command. */
export class FaultyPeer {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  /** Resolves when the peer has received the request that gets the faulty reply. */
  readonly requested: Promise<void>;
  #resolveRequested = () => {};

  private constructor(server: Server) {
    this.#server = server;
    this.requested = new Promise((resolve) => {
      this.#resolveRequested = resolve;
    });
  }

  /** `HOST:PORT`, for `-rpc-addr`. */
  get address(): string {
    const address = this.#server.address();
    if (address === null || typeof address === 'string') throw new Error('not listening');
    return `127.0.0.1:${address.port}`;
  }

  /**
   * Starts a peer that sends the faulty reply in response to `command`. If `command` is undefined,
   * it sends the reply as soon as a client connects.
   */
  static async start(command: string | undefined, faultyReply: FaultyReply): Promise<FaultyPeer> {
    const server = createServer({ noDelay: true });
    const peer = new FaultyPeer(server);
    server.on('connection', (socket) => peer.#serve(socket, command, faultyReply));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    return peer;
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#server.close();
  }

  #serve(socket: Socket, command: string | undefined, faultyReply: FaultyReply): void {
    this.#sockets.add(socket);
    socket.on('close', () => this.#sockets.delete(socket));
    socket.on('error', () => socket.destroy());
    if (command === undefined) {
      this.#sendFaultyReply(socket, faultyReply, 0);
      return;
    }
    void this.#answer(socket, command, faultyReply).catch(() => socket.destroy());
  }

  async #answer(socket: Socket, command: string, faultyReply: FaultyReply): Promise<void> {
    for await (const object of decodeMultiStream(socket)) {
      const { Command, Seq } = object as { readonly Command?: string; readonly Seq: number };
      if (Command === command) this.#sendFaultyReply(socket, faultyReply, Seq);
      // Skip request bodies, which have no `Command` field.
      else if (Command !== undefined) socket.write(answer(Seq, '', replies[Command]));
    }
  }

  #sendFaultyReply(socket: Socket, { bytes, closes }: FaultyReply, seq: number): void {
    if (closes) socket.end(bytes(seq));
    else socket.write(bytes(seq));
    this.#resolveRequested();
  }
}

/** Encodes the header of a reply, and its body if there is one. */
export function answer(seq: number, error: string, body?: unknown): Uint8Array {
  const header = encode({ Error: error, Seq: seq });
  return body === undefined ? header : Buffer.concat([header, encode(body)]);
}

/** Returns the body of a valid reply to `command`, or undefined if the reply has none. */
export function validReply(command: string): unknown {
  return replies[command];
}

function memberList() {
  const versions = { DelegateCur: 5, DelegateMax: 5, DelegateMin: 2 };
  const protocols = { ProtocolCur: 2, ProtocolMax: 5, ProtocolMin: 1 };
  const member = { Name: 'n1', Addr: new Uint8Array([127, 0, 0, 1]), Port: 7946, Status: 'alive' };
  return { Members: [{ ...member, Tags: {}, ...versions, ...protocols }] };
}
