import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { headerLimitBytes } from './exchange.js';
import { HttpError } from './http-error.js';

const statusLine = /^HTTP\/(1\.[01]|[23]) +(\d{3})(.*)$/is;
const headerLine = /^([\w!#$%&'*+.^`|~-]+)[ \t]*:(.*)$/s;

/**
 * Wraps a socket to repair malformed response heads that curl and browsers tolerate but even
 * Node.js's lenient parser rejects: invalid header names, a repeated `Content-Length` and irregular
 * status lines. The body passes through unchanged.
 */
export function withRepairedHead(socket: Socket): Duplex {
  const repairer = new HeadRepairer();
  const stream = new Duplex({
    read: () => void socket.resume(),
    write: (chunk, _, done) => void socket.write(chunk, () => done()),
    destroy(error, done) {
      socket.destroy();
      done(error);
    },
  });
  socket.on('data', (chunk: Buffer) => {
    try {
      if (!stream.push(repairer.next(chunk))) socket.pause();
    } catch (error) {
      stream.destroy(error as Error);
    }
  });
  socket.on('error', (error) => stream.destroy(error));
  socket.on('end', () => {
    stream.push(repairer.finish());
    stream.push(null);
  });
  // Don't destroy the stream after a normal `end`, because it may still be buffering bytes for a
  // slow reader.
  socket.on('close', () => socket.readableEnded || stream.destroy());
  return stream;
}

class HeadRepairer {
  #state: 'status' | 'headers' | 'body' = 'status';
  /** The incomplete last line, as Latin-1. */
  #pending = '';
  /**
   * Total size of the head so far. It includes interim responses, so that a server cannot send them
   * indefinitely.
   */
  #headBytes = 0;
  #isInterim = false;
  #keptLastHeader = false;
  #contentLength: string | undefined;

  /** @throws {HttpError} If the bytes are not HTTP, or the head is too large. */
  next(chunk: Buffer): Buffer {
    let repaired = '';
    let offset = 0;
    while (this.#state !== 'body' && offset < chunk.length) {
      const end = chunk.indexOf('\n', offset) + 1 || chunk.length;
      this.#pending += chunk.toString('latin1', offset, end);
      this.#headBytes += end - offset;
      offset = end;
      if (this.#headBytes > headerLimitBytes)
        throw new HttpError('INVALID_RESPONSE', 'the response headers are too large');
      if (!this.#pending.endsWith('\n')) break;
      repaired += this.#repairLine(this.#pending.replace(/\r?\n$/, '').replaceAll('\r', ' '));
      this.#pending = '';
    }
    if (offset === 0) return chunk;
    return Buffer.concat([Buffer.from(repaired, 'latin1'), chunk.subarray(offset)]);
  }

  /**
   * Returns the blank line that terminates the head, if it is missing. Minimal servers, such as a
   * script behind `nc`, close the connection without sending it.
   */
  finish(): string {
    return this.#state === 'headers' ? '\r\n' : '';
  }

  #repairLine(line: string): string {
    if (this.#state === 'status') return line === '' ? '' : this.#repairStatus(line);
    if (line === '') {
      this.#state = this.#isInterim ? 'status' : 'body';
      return '\r\n';
    }
    // A line that starts with whitespace continues the previous header (RFC 9112 §5.2).
    if (/^[ \t]/.test(line)) return this.#keptLastHeader ? `${line}\r\n` : '';
    const header = this.#repairHeader(line);
    this.#keptLastHeader = header !== '';
    return header;
  }

  #repairHeader(line: string): string {
    const [, name, value = ''] = headerLine.exec(line) ?? [];
    if (name === undefined) return '';
    if (name.toLowerCase() !== 'content-length') return `${name}:${value}\r\n`;
    const length = value.split(',', 1)[0]?.trim();
    // Drop duplicates, but pass conflicting lengths on for the parser to reject.
    if (length === this.#contentLength) return '';
    this.#contentLength = length;
    return `${name}: ${length}\r\n`;
  }

  #repairStatus(line: string): string {
    const [, version, status, reason] = statusLine.exec(line) ?? [];
    if (status === undefined)
      throw new HttpError('INVALID_RESPONSE', 'the response is not valid HTTP');
    this.#state = 'headers';
    this.#isInterim = status.startsWith('1');
    this.#contentLength = undefined;
    return `HTTP/${version === '1.0' ? version : '1.1'} ${status}${reason}\r\n`;
  }
}
