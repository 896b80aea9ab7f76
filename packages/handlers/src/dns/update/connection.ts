import { connect, type Socket } from 'node:net';
import { joinHostPort, systemErrorText } from '@tserf/core/internal';
import { type DecodedPacket, decode } from 'dns-packet';
import type { UpdateOptions } from '../options.js';
import { explain } from './explain.js';
import { sign, type TsigKey, verify } from './tsig.js';

/** A server that sends nothing for this long is considered down. */
const silenceLimitMs = 10_000;

interface Waiting {
  readonly mac: Buffer;
  readonly resolve: (response: DecodedPacket) => void;
  readonly reject: (error: Error) => void;
}

/** A TCP connection to a DNS server, for any number of signed requests at the same time. */
export class DnsConnection {
  readonly #socket: Socket;
  readonly #server: string;
  readonly #key: TsigKey;
  readonly #waiting = new Map<number, Waiting>();
  #received = Buffer.alloc(0);
  #nextId = 0;

  constructor({ server: { host, port }, key }: UpdateOptions) {
    this.#key = key;
    this.#server = `DNS server ${joinHostPort(host, port)}`;
    this.#socket = connect({ host, port });
    this.#socket.setTimeout(silenceLimitMs, () =>
      this.#socket.destroy(new Error(`no answer within ${silenceLimitMs / 1_000} seconds`)),
    );
    this.#socket.on('data', (chunk) => this.#receive(chunk));
    this.#socket.on('error', (error) => this.#fail(systemErrorText(error)));
    this.#socket.on('close', () => this.#fail('it closed the connection'));
  }

  /**
   * Sends a message without an id and resolves to the response, which has the code `NOERROR` or `NXDOMAIN`.
   *
   * @throws {Error} when the server refuses the message or does not answer
   */
  ask(message: Buffer): Promise<DecodedPacket> {
    return new Promise((resolve, reject) => {
      if (this.#socket.destroyed) return reject(new Error(`${this.#server}: connection lost`));
      const id = this.#nextId;
      this.#nextId = (id + 1) % 65_536;
      message.writeUInt16BE(id);
      const { bytes, mac } = sign(message, this.#key, Date.now());
      this.#waiting.set(id, { mac, resolve, reject });
      const length = Buffer.alloc(2);
      length.writeUInt16BE(bytes.length);
      this.#socket.write(Buffer.concat([length, bytes]));
    });
  }

  /** Requests without a response are rejected. */
  close(): void {
    this.#socket.destroy();
  }

  #receive(chunk: Buffer): void {
    this.#received = Buffer.concat([this.#received, chunk]);
    while (this.#received.length >= 2) {
      const end = 2 + this.#received.readUInt16BE(0);
      if (this.#received.length < end) return;
      const response = this.#received.subarray(2, end);
      this.#received = this.#received.subarray(end);
      this.#settle(response);
    }
  }

  #settle(response: Buffer): void {
    const id = response.length < 2 ? -1 : response.readUInt16BE(0);
    const waiting = this.#waiting.get(id);
    if (waiting === undefined) {
      this.#socket.destroy(new Error('it sent a response without a request'));
      return;
    }
    this.#waiting.delete(id);
    try {
      const report = verify(response, { key: this.#key, requestMac: waiting.mac });
      const packet = decode(response);
      const problem = explain((packet.flags ?? 0) & 0x0f, report, this.#key);
      if (problem === undefined) waiting.resolve(packet);
      else waiting.reject(new Error(`${this.#server}: ${problem}`));
    } catch (cause) {
      const isCutOff = cause instanceof RangeError || !(cause instanceof Error);
      const reason = isCutOff ? 'it sent a malformed response' : cause.message;
      waiting.reject(new Error(`${this.#server}: ${reason}`, { cause }));
    }
  }

  #fail(reason: string): void {
    for (const { reject } of this.#waiting.values())
      reject(new Error(`${this.#server}: ${reason}`));
    this.#waiting.clear();
  }
}
