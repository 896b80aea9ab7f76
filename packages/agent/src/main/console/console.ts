import type { LogLevel } from '@tserf/core';
import { isAtLeast, type LogRecord } from '../../system/log/log-record.js';

/** A destination for text, such as `process.stdout`. */
export interface TextSink {
  write(text: string): unknown;
}

/**
 * Maximum number of records buffered until the banner is complete. A normal startup logs far fewer.
 */
const heldLimit = 4_096;

/**
 * The agent's console output, which interleaves messages and log records (protocol/agent §7.1). Log
 * records are buffered until `releaseLog` so that they don't interrupt the banner.
 */
export class Console {
  /** The lowest log level to print. */
  minimum: LogLevel = 'INFO';
  readonly #sink: TextSink;
  #held: LogRecord[] | undefined = [];
  #dropped = 0;
  #hasFailed = false;
  /**
   * Log records from the current event loop tick. They are batched because a write costs as much as
   * formatting many records.
   */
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

  /** Prints the buffered records and stops buffering. */
  releaseLog(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const record of held) this.#show(record);
    if (this.#dropped > 0) this.info(`(${this.#dropped} more log records were dropped)`);
  }

  /**
   * Reports a failed startup. Unlike Serf, it first prints any buffered warnings and errors, except
   * those that merely repeat `failure`. Later records are suppressed.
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
      // Also flush on exit, so that the last records before a crash aren't lost.
      process.once('exit', this.flush);
    }
    this.#gathered += shownRecord(record);
  }

  /** Writes the batched records. */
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

/** Whether a record merely repeats `reason`, with or without its component prefix. */
function repeats(text: string, reason: string): boolean {
  return text.includes(reason) || reason.includes(text.replace(/^[\w.]+: /, ''));
}
