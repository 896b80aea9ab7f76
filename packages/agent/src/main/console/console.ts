import type { LogLevel } from '@tserf/core';
import { isAtLeast, type LogRecord } from '../../system/log/log-record.js';

/** Where text is written. Node streams have this method. */
export interface TextSink {
  write(text: string): unknown;
}

/** How many records may wait for the banner. A normal start writes far fewer. */
const heldLimit = 4_096;

/**
 * The agent's output: messages, and log records between them (protocol/agent §7.1). Log records wait until
 * `releaseLog`, so that they do not appear within the banner.
 */
export class Console {
  /** The lowest level of the records that are shown. */
  minimum: LogLevel = 'INFO';
  readonly #sink: TextSink;
  #held: LogRecord[] | undefined = [];
  #dropped = 0;
  #hasFailed = false;
  /** Log records of this turn of the event loop, which are written together: a write costs as much as many records. */
  #gathered = '';

  constructor(sink: TextSink) {
    this.#sink = sink;
  }

  /** Writes a message or an error. Only the first line gets the prefix. */
  output(text: string): void {
    this.#write(`==> ${text}\n`);
  }

  info(text: string): void {
    this.#write(text === '' ? '\n' : `    ${text}\n`);
  }

  log(record: LogRecord): void {
    if (!isAtLeast(record.level, this.minimum)) return;
    if (this.#hasFailed) return;
    if (this.#held === undefined) this.#gather(record);
    else if (this.#held.length < heldLimit) this.#held.push(record);
    else this.#dropped++;
  }

  /** Shows the waiting records. Later ones are shown at once. */
  releaseLog(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const record of held) this.#show(record);
    if (this.#dropped > 0) this.info(`(${this.#dropped} more log records were dropped)`);
  }

  /**
   * Reports that the start failed: first the warnings and errors among the waiting records, which Serf does not show, then
   * `failure`. Records that only repeat `failure` are left out, and later records are not shown.
   */
  fail(failure: string): void {
    const reason = failure.trim();
    for (const record of this.#held ?? []) {
      if (!isAtLeast(record.level, 'WARN') || repeats(record.text, reason)) continue;
      this.#show(record);
    }
    this.#held = [];
    this.#hasFailed = true;
    this.output(failure);
  }

  #gather(record: LogRecord): void {
    if (this.#gathered === '') {
      process.nextTick(this.flush);
      // Without it, the last records before a crash would be lost.
      process.once('exit', this.flush);
    }
    this.#gathered += shownRecord(record);
  }

  /** Writes the records that were gathered. */
  readonly flush = (): void => {
    if (this.#gathered === '') return;
    const text = this.#gathered;
    this.#gathered = '';
    process.off('exit', this.flush);
    this.#sink.write(text);
  };

  #show(record: LogRecord): void {
    this.#write(shownRecord(record));
  }

  #write(text: string): void {
    this.flush();
    this.#sink.write(text);
  }
}

function shownRecord({ line }: LogRecord): string {
  return `    ${line.endsWith('\n') ? line.slice(0, -1) : line}\n`;
}

/** Whether a record contains only what `reason` says, with or without the component at its start. */
function repeats(text: string, reason: string): boolean {
  return text.includes(reason) || reason.includes(text.replace(/^[\w.]+: /, ''));
}
