// A frame is one byte for its channel, a 32-bit length, and the data. The last frame is on the
// channel `exit`, and its one byte is the command's exit status.

import { TserfError } from '@tserf/agent/plugin';

const channels = ['stdout', 'stderr', 'exit'] as const;

export type Channel = (typeof channels)[number];

const headerBytes = 5;

export function encodeFrame(channel: Channel, data: Uint8Array): Buffer {
  const header = Buffer.alloc(headerBytes, channels.indexOf(channel));
  header.writeUInt32BE(data.length, 1);
  return Buffer.concat([header, data]);
}

/** Decodes frames that arrive in arbitrary pieces. It never buffers their data. */
export class FrameReader {
  #header: number[] = [];
  #channel: Channel = 'stdout';
  #remainingBytes = 0;

  *read(bytes: Uint8Array): Generator<readonly [Channel, Uint8Array]> {
    let rest = bytes;
    while (rest.length > 0) {
      const isData = this.#remainingBytes > 0;
      const part = rest.subarray(
        0,
        isData ? this.#remainingBytes : headerBytes - this.#header.length,
      );
      rest = rest.subarray(part.length);
      if (isData) {
        this.#remainingBytes -= part.length;
        yield [this.#channel, part];
      } else this.#readHeader(part);
    }
  }

  #readHeader(part: Uint8Array): void {
    this.#header.push(...part);
    if (this.#header.length < headerBytes) return;
    const header = Buffer.from(this.#header);
    const channel = channels[header.readUInt8(0)];
    if (channel === undefined) throw new TserfError('INVALID', 'the agent sent malformed output');
    this.#header = [];
    this.#channel = channel;
    this.#remainingBytes = header.readUInt32BE(1);
  }
}
