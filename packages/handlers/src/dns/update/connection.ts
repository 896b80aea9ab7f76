import { connect, type Socket } from 'node:net';
import { addAbortSignal } from 'node:stream';
import { joinHostPort, systemErrorText } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { type Answer, decode } from 'dns-packet';
import type { UpdateOptions } from '../options.js';
import { framed, messagesOf } from '../wire.js';
import { explain } from './explain.js';
import { unusedNameMessage } from './messages.js';
import { sign, type TsigKey, verify } from './tsig.js';

/** A server that sends nothing for this long is considered down. */
const silenceLimitMs = 10_000;

/** The response code YXDOMAIN. */
const nameExists = 6;

interface Waiting {
  readonly resolve: (response: Buffer) => void;
  readonly reject: (error: unknown) => void;
}

/** A TCP connection to a DNS server that multiplexes signed requests. */
export class DnsConnection {
  readonly #socket: Socket;
  readonly #server: string;
  readonly #key: TsigKey;
  /** Keyed by request ID. */
  readonly #waiting = new Map<number, Waiting>();
  #nextId = 0;

  constructor({ server: { host, port }, key }: UpdateOptions, signal: AbortSignal) {
    this.#key = key;
    this.#server = `DNS server ${joinHostPort(host, port)}`;
    this.#socket = addAbortSignal(signal, connect({ host, port }));
    this.#socket.setTimeout(silenceLimitMs, () =>
      this.#socket.destroy(
        new TserfError('UNREACHABLE', `no response within ${silenceLimitMs / 1_000} seconds`),
      ),
    );
    void this.#receive();
  }

  /**
   * Assigns an ID to a message, sends it, and resolves to the answers in a `NOERROR` or `NXDOMAIN`
   * response.
   *
   * @throws {TserfError} If the server refuses the message or does not respond.
   */
  async ask(message: Buffer): Promise<Answer[]> {
    return (await this.#send(message)).answers;
  }

  /** Whether a name has records of its own, and not only those of a wildcard. Throws like `ask`. */
  async hasName(zone: string, name: string): Promise<boolean> {
    return (await this.#send(unusedNameMessage(zone, name), nameExists)).code === nameExists;
  }

  /** @param expected A response code that is no error. */
  async #send(message: Buffer, expected = 0): Promise<{ code: number; answers: Answer[] }> {
    const id = this.#nextId;
    this.#nextId = (id + 1) % 65_536;
    message.writeUInt16BE(id);
    const { bytes, mac } = sign(message, this.#key, Date.now());
    try {
      const response = await this.#exchange(id, bytes);
      const report = verify(response, { key: this.#key, requestMac: mac });
      const { flags = 0, answers = [] } = decode(response);
      const code = flags & 0x0f;
      const problem = explain(code === expected ? 0 : code, report, this.#key);
      if (problem !== undefined) throw new TserfError('FAILED', problem);
      return { code, answers };
    } catch (cause) {
      const isTruncated = cause instanceof RangeError;
      const reason = isTruncated ? 'the server sent a malformed response' : systemErrorText(cause);
      const otherCode = this.#socket.destroyed ? 'UNREACHABLE' : 'FAILED';
      const code = cause instanceof TserfError ? cause.code : otherCode;
      throw new TserfError(code, `${this.#server}: ${reason}`, { cause });
    }
  }

  /** Closes the connection and rejects all pending requests. */
  close(): void {
    this.#socket.destroy();
  }

  #exchange(id: number, request: Buffer): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      if (this.#socket.destroyed) throw new TserfError('UNREACHABLE', 'connection lost');
      this.#waiting.set(id, { resolve, reject });
      this.#socket.write(framed(request));
    });
  }

  /** Dispatches responses. Rejects all pending requests when the connection closes. */
  async #receive(): Promise<void> {
    try {
      for await (const response of messagesOf(this.#socket)) {
        const id = response.length < 2 ? -1 : response.readUInt16BE(0);
        const waiting = this.#waiting.get(id);
        if (waiting === undefined)
          throw new TserfError('FAILED', 'the server sent an unexpected response');
        this.#waiting.delete(id);
        waiting.resolve(response);
      }
      throw new TserfError('UNREACHABLE', 'the server closed the connection');
    } catch (error) {
      for (const { reject } of this.#waiting.values()) reject(error);
    }
  }
}
