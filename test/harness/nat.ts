import { execFile } from 'node:child_process';
import { createSocket, type Socket as Datagrams } from 'node:dgram';
import { readdirSync, readlinkSync } from 'node:fs';
import { createConnection, createServer, type Server, type Socket } from 'node:net';
import { promisify } from 'node:util';

const running = new Set<Nat>();

/**
 * A UDP and TCP NAT in front of an agent. It forwards traffic to the agent from a new source port,
 * and returns responses from its own port.
 */
export class Nat {
  readonly #outer = createSocket('udp4');
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  /** One socket toward the agent for each outside address. */
  readonly #mappings = new Map<string, Datagrams>();
  readonly #innerPort: number;
  forwarded = 0;
  /** The datagrams, and the chunks of each stream, that were sent to the agent. */
  readonly recorded = { datagrams: [] as Uint8Array[], streams: [] as Uint8Array[][] };
  /** While true, the NAT drops all traffic in both directions. */
  isCut = false;
  /** Drops inbound traffic of this protocol, like a firewall. */
  blocked: 'udp' | 'tcp' | undefined;
  /**
   * Drops datagrams from these ports. A stream doesn't reveal its sender's gossip port, so all
   * streams are refused while this is non-empty.
   */
  refused: ReadonlySet<number> = new Set();
  /** The process that owns the refused ports. If set, only its streams are refused. */
  refusedPid: number | undefined;

  /** Listens on UDP and TCP `port` of 127.0.0.1. */
  static async start(port: number, innerPort: number): Promise<Nat> {
    const nat = new Nat(innerPort);
    await new Promise<void>((resolve, reject) => {
      nat.#outer.once('error', reject);
      nat.#outer.bind(port, '127.0.0.1', resolve);
    });
    await new Promise<void>((resolve, reject) => {
      nat.#server.once('error', reject);
      nat.#server.listen(port, '127.0.0.1', resolve);
    });
    running.add(nat);
    return nat;
  }

  private constructor(innerPort: number) {
    this.#innerPort = innerPort;
    this.#outer.on('message', (bytes, { address, port }) => {
      if (this.isCut || this.blocked === 'udp' || this.refused.has(port)) return;
      this.forwarded += 1;
      this.recorded.datagrams.push(bytes);
      const inner = this.#mappingFor(address, port);
      inner.send(bytes, innerPort, '127.0.0.1', () => {});
    });
    this.#server = createServer({ allowHalfOpen: true }, (outside) => void this.#join(outside));
  }

  close(): void {
    running.delete(this);
    this.#outer.close();
    this.#server.close();
    for (const socket of this.#mappings.values()) socket.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  get #blocksStreams(): boolean {
    return this.isCut || this.blocked === 'tcp';
  }

  #mappingFor(address: string, port: number): Datagrams {
    const key = `${address}:${port}`;
    const known = this.#mappings.get(key);
    if (known !== undefined) return known;
    const inner = createSocket('udp4');
    // If the agent is dead, sending to its port fails. A NAT doesn't pass that error on.
    inner.on('error', () => {});
    inner.on('message', (bytes) => {
      if (!this.isCut) this.#outer.send(bytes, port, address, () => {});
    });
    this.#mappings.set(key, inner);
    return inner;
  }

  async #join(outside: Socket): Promise<void> {
    outside.on('error', () => {});
    const isRefused = () => this.refusedPid === undefined || mayBeFrom(this.refusedPid, outside);
    if (
      this.#blocksStreams ||
      (this.refused.size > 0 && (await isRefused())) ||
      outside.destroyed
    ) {
      outside.destroy();
      return;
    }
    this.forwarded += 1;
    const inside = createConnection({
      port: this.#innerPort,
      host: '127.0.0.1',
      allowHalfOpen: true,
    });
    const chunks: Uint8Array[] = [];
    this.recorded.streams.push(chunks);
    outside.on('data', (bytes: Buffer) => {
      if (this.#blocksStreams) {
        outside.destroy();
        inside.destroy();
        return;
      }
      chunks.push(bytes);
    });
    for (const [from, to] of [
      [outside, inside],
      [inside, outside],
    ] as const) {
      this.#sockets.add(from);
      from.on('error', () => to.destroy());
      from.on('close', () => this.#sockets.delete(from));
      from.pipe(to);
    }
  }
}

/**
 * Whether the remote end of a connection belongs to process `pid`, or is closed and has no owner.
 */
async function mayBeFrom(pid: number, { remotePort = 0, localPort = 0 }: Socket): Promise<boolean> {
  // Avoid /proc/net/tcp. It lists thousands of closed connections, and reading it would delay the
  // datagrams.
  const ports = `sport = :${remotePort} and dport = :${localPort}`;
  const { stdout } = await promisify(execFile)('ss', ['-Htne', 'exclude', 'time-wait', ports]);
  const [, inode = '0'] = /ino:(\d+)/.exec(stdout) ?? [];
  if (inode === '0') return true;
  return readdirSync(`/proc/${pid}/fd`).some((file) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${file}`) === `socket:[${inode}]`;
    } catch {
      return false; // The descriptor was closed in the meantime.
    }
  });
}

/** Closes every NAT that is still open; for `afterEach`. */
export function closeNats(): void {
  for (const nat of running) nat.close();
}
