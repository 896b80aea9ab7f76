/**
 * A running hash of everything that happens in a run, so two runs with the same hash had the same
 * history. It uses two 32-bit lanes and is fast, but not cryptographic.
 */
export class TraceHash {
  readonly #isOn: boolean;
  #low = 0x811c_9dc5;
  #high = 0x9e37_79b9;
  readonly #float = new Float64Array(1);
  readonly #words = new Uint32Array(this.#float.buffer);

  constructor(isOn = true) {
    this.#isOn = isOn;
  }

  word(value: number): void {
    this.#low = Math.imul(this.#low ^ value, 0x85eb_ca6b);
    this.#low ^= this.#low >>> 13;
    this.#high = Math.imul(this.#high ^ value, 0xc2b2_ae35) ^ this.#low;
    this.#high ^= this.#high >>> 16;
  }

  float(value: number): void {
    this.#float[0] = value;
    this.word(this.#words[0] as number);
    this.word(this.#words[1] as number);
  }

  bytes(bytes: Uint8Array): void {
    if (!this.#isOn) return;
    const { length } = bytes;
    this.word(length);
    // Hash four bytes at a time, because most of the input is packet data.
    let at = 0;
    for (; at + 4 <= length; at += 4) {
      const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
      const high = (bytes[at + 2] as number) | ((bytes[at + 3] as number) << 8);
      this.word(low | (high << 16));
    }
    for (; at < length; at += 1) this.word(bytes[at] as number);
  }

  text(text: string): void {
    if (!this.#isOn) return;
    this.word(text.length);
    for (let at = 0; at < text.length; at += 1) this.word(text.charCodeAt(at));
  }

  /** Returns the hash as 16 hexadecimal digits. */
  digest(): string {
    return [this.#high, this.#low]
      .map((lane) => (lane >>> 0).toString(16).padStart(8, '0'))
      .join('');
  }
}
