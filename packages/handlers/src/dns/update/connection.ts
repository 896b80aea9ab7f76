import { connect, type Socket } from 'node:net';
import { addAbortSignal } from 'node:stream';
import { joinHostPort, systemErrorText } from '@tserf/core/internal';
import { type DecodedPacket, decode } from 'dns-packet';
import type { UpdateOptions } from '../options.js';
import { framed, messagesOf } from '../wire.js';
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
  #nextId = 0;

  constructor({ server: { host, port }, key }: UpdateOptions, signal: AbortSignal) {
    this.#key = key;
    this.#server = `DNS server ${joinHostPort(host, port)}`;
    this.#socket = addAbortSignal(signal, connect({ host, port }));
    this.#socket.setTimeout(silenceLimitMs, () =>
      this.#socket.destroy(new Error(`no answer within ${silenceLimitMs / 1_000} seconds`)),
    );
    void this.#receive();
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
      this.#socket.write(framed(bytes));
    });
  }

  /** Requests without a response are rejected. */
  close(): void {
    this.#socket.destroy();
  }

  /** When the connection ends, the requests without a response are rejected. */
  async #receive(): Promise<void> {
    let reason = 'it closed the connection';
    try {
      for await (const response of messagesOf(this.#socket)) this.#settle(response);
    } catch (error) {
      reason = systemErrorText(error);
    }
    for (const { reject } of this.#waiting.values())
      reject(new Error(`${this.#server}: ${reason}`));
  }

  #settle(response: Buffer): void {
    const id = response.length < 2 ? -1 : response.readUInt16BE(0);
    const waiting = this.#waiting.get(id);
    if (waiting === undefined) throw new Error('it sent a response without a request');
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
}
