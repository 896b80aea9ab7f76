import type { SnapshotDisk } from '../../../src/engine/files/snapshot-file.js';

/** An in-memory disk that can simulate being full. */
export class FakeDisk implements SnapshotDisk {
  text = '';
  syncs = 0;
  attempts = 0;
  isClosed = false;
  /** If set, every write fails with this error. */
  broken: Error | undefined;
  /** The number of characters that a failing append writes before it fails. */
  tornAt = 0;
  /** Writes block until this promise resolves. */
  gate: Promise<void> = Promise.resolve();

  get sizeBytes(): number {
    return this.text.length;
  }

  async append(text: string): Promise<void> {
    await this.#begin(() => {
      this.text += text.slice(0, this.tornAt);
    });
    this.text += text;
  }

  async replace(text: string): Promise<void> {
    await this.#begin(() => undefined);
    this.text = text;
  }

  async sync(): Promise<void> {
    this.syncs += 1;
  }

  async close(): Promise<void> {
    this.isClosed = true;
  }

  async #begin(tear: () => void): Promise<void> {
    this.attempts += 1;
    await this.gate;
    if (this.broken === undefined) return;
    tear();
    throw this.broken;
  }
}

export const diskFull = (): Error =>
  Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' });
