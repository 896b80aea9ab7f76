/** A frame captured from a network interface. */
export interface Frame {
  readonly time: Date;
  readonly bytes: Uint8Array;
  /** The frame as a pcap record. */
  readonly record: Uint8Array;
}

const headerBytes = 24;
const recordHeaderBytes = 16;
/**
 * The pcap magic number for microsecond timestamps. Captures are read on the machine that created
 * them, so the byte order is native.
 */
const magic = 0xa1b2c3d4;
/** The default snapshot length of tcpdump. */
const maxFrameBytes = 262_144;

/** Returns the header of a pcap file for Ethernet frames. Append each packet's `record` to it. */
export function captureHeader(): Uint8Array {
  const header = Buffer.alloc(headerBytes);
  header.writeUInt32LE(magic, 0);
  // Version 2.4 of the format.
  header.writeUInt16LE(2, 4);
  header.writeUInt16LE(4, 6);
  header.writeUInt32LE(maxFrameBytes, 16);
  // Ethernet.
  header.writeUInt32LE(1, 20);
  return header;
}

/** An incremental parser for the pcap output of `tcpdump -w`. */
export class CaptureReader {
  #rest = Buffer.alloc(0);
  #hasHeader = false;

  /** Returns the frames that this chunk completes. Throws if the input isn't in pcap format. */
  read(chunk: Uint8Array): Frame[] {
    this.#rest = Buffer.concat([this.#rest, chunk]);
    if (!this.#hasHeader) {
      if (this.#rest.length < headerBytes) return [];
      if (this.#rest.readUInt32LE(0) !== magic) throw new Error('not a tcpdump capture');
      this.#rest = this.#rest.subarray(headerBytes);
      this.#hasHeader = true;
    }
    const frames: Frame[] = [];
    while (this.#rest.length >= recordHeaderBytes) {
      const length = this.#rest.readUInt32LE(8);
      if (length > maxFrameBytes) throw new Error(`corrupt capture: a frame of ${length} bytes`);
      const end = recordHeaderBytes + length;
      if (this.#rest.length < end) break;
      const timeMs = this.#rest.readUInt32LE(0) * 1_000 + this.#rest.readUInt32LE(4) / 1_000;
      const record = Uint8Array.prototype.slice.call(this.#rest, 0, end);
      frames.push({ time: new Date(timeMs), bytes: record.subarray(recordHeaderBytes), record });
      this.#rest = this.#rest.subarray(end);
    }
    return frames;
  }
}
