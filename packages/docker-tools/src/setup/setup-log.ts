import { appendFileSync } from 'node:fs';
import type { Step } from '@tserf/core/internal';
import { formatSetupDate, type SetupRow } from './setup-db.js';

/**
 * Appends a cluster's events to `setup.log` line by line, so that even a killed run leaves a
 * record.
 */
export class SetupLog {
  readonly #file: string;
  readonly #startedMs = Date.now();
  readonly #undone: string[] = [];

  constructor(file: string, title: string) {
    this.#file = file;
    const date = formatSetupDate(new Date(this.#startedMs));
    this.#write(`Log date: "${date}"`, '=====================', title, '');
  }

  step({ name, subject, detail, tookMs }: Step): void {
    const hasFinished = tookMs !== undefined;
    if (!hasFinished) return;
    // Rollback steps are buffered, so that they can be logged after the reason for the failure.
    if (name === 'undo') {
      this.#undone.push(subject);
      return;
    }
    if (name === 'create') this.#write(`Container ID: ${detail}`);
    const more = name === 'start' && detail !== undefined ? ` ${detail}` : '';
    this.#event(name, `${subject} ${tookMs}ms${more}`);
  }

  ready(rows: readonly SetupRow[]): void {
    for (const { node, veth = '-' } of rows) this.#event('map', `${node} ${veth}`);
    const seconds = ((Date.now() - this.#startedMs) / 1_000).toFixed(1);
    this.#event('ready', `${rows.length}/${rows.length} alive on all, ${seconds}s`);
    this.#write('');
  }

  failed(reason: string, remedy: string | undefined): void {
    this.#write(`failed: ${reason}`, ...this.#undone.map((subject) => `undo ${subject}`));
    if (remedy !== undefined) this.#write(remedy);
    this.#write('');
  }

  #event(name: string, text: string): void {
    this.#write(`${new Date().toISOString()} ${name.padEnd(7)} ${text}`);
  }

  #write(...lines: readonly string[]): void {
    appendFileSync(this.#file, lines.map((line) => `${line}\n`).join(''));
  }
}
