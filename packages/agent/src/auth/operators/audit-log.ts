import { appendFile, lstat, open, rename } from 'node:fs/promises';
import { createMutex, errorCode, printable, systemErrorText } from '@tserf/core/internal';
import {
  type AuditEntry,
  type AuditRecord,
  recordedResource,
  splitSignedText,
} from '@tserf/signing';
import { type Log, type LogRecord, logRecord } from '../../system/log/log-record.js';
import { RareLog } from '../../system/log/rare-log.js';

/** A full file becomes `FILE.1`, that one becomes `FILE.2`, and so on. The oldest is deleted. */
export const rotation = { limitBytes: 16 * 1_024 ** 2, keptFiles: 7 } as const;

/**
 * Any member can trigger rejections, so these records are rate-limited. At `bytesPerDay`, it takes
 * more than three months to push the record of an accepted command out of the last file.
 */
const refusals = { limit: 20, perMs: 60_000, characters: 500, bytesPerDay: 1_024 ** 2 };

const dayMs = 24 * 60 * 60_000;

interface Options {
  readonly path: string;
  readonly node: string;
  readonly log: Log;
  readonly syslog?: { write(record: LogRecord): void } | undefined;
}

/**
 * Records the outcome of signed commands: as JSON lines in a file and in syslog, and as plain text
 * in the agent's log.
 */
export class AuditLog {
  readonly #options: Options;
  readonly #rareLog: RareLog;
  /**
   * Rejections since `sinceMs`. Coordinators resend their messages, so duplicates are written only
   * once.
   */
  #recent = { sinceMs: Number.NEGATIVE_INFINITY, refusals: new Set<string>() };
  #today = { sinceMs: Number.NEGATIVE_INFINITY, refusalBytes: 0 };
  #skipped = 0;
  readonly #withLock = createMutex();
  /**
   * Written before the next record to terminate any partial line left by a full disk or a power
   * failure. Undefined until the first write.
   */
  #separator: string | undefined;

  constructor(options: Options) {
    this.#options = options;
    this.#rareLog = new RareLog(options.log);
  }

  /**
   * Resolves once the record is written. A write failure is logged and does not block the command.
   */
  async write({ text, action, resource, signer, key, result, reason }: AuditEntry): Promise<void> {
    const { node, log, syslog } = this.#options;
    const { json, signature } = splitSignedText(text);
    const cut = (part: string) => (signer ? part : part.slice(0, refusals.characters));
    const facts = {
      action,
      resource: recordedResource(resource),
      signer,
      key,
      result,
      reason,
      command: cut(json),
      signature: cut(signature.toString('base64')),
    };
    if (result === 'refused' && !this.#admitsRefusal(JSON.stringify(facts))) return;
    const now = new Date();
    const skipped = this.#skipped || undefined;
    this.#skipped = 0;
    const record: AuditRecord = { time: now.toISOString(), node, ...facts, skipped };
    const level = result === 'accepted' || result === 'succeeded' ? 'INFO' : 'WARN';
    // The agent's log has a wider audience than the audit log, so omit the command's other fields.
    const what = resource === '' ? action : `${action} ${facts.resource}`;
    const sentence = `${what}${signer ? ` by ${signer}` : ''}${reason ? `: ${reason}` : ''}`;
    log(level, `agent: Signed command ${result}: ${printable(sentence)}`);
    // JSON does not escape these control characters, and people read the file in terminals.
    const line = JSON.stringify(record).replace(
      /[\x7f-\x9f]/g,
      (control) => `\\u00${control.charCodeAt(0).toString(16)}`,
    );
    if (result === 'refused') this.#today.refusalBytes += Buffer.byteLength(line);
    syslog?.write(logRecord(level, `audit: ${line}`, now));
    await this.#withLock(() => this.#append(line));
  }

  /** Reopens the file for every write, so that other tools can move it at any time. */
  async #append(line: string): Promise<void> {
    const { path } = this.#options;
    try {
      if (await rotateIfFull(path)) this.#separator = '';
    } catch (error) {
      this.#rareLog.write('ERR', `agent: Cannot rotate ${path}: ${systemErrorText(error)}`);
    }
    try {
      this.#separator ??= (await endsMidLine(path)) ? '\n' : '';
      await appendFile(path, `${this.#separator}${line}\n`, { mode: 0o640 });
      this.#separator = '';
    } catch (error) {
      this.#separator = '\n';
      this.#rareLog.write('ERR', `agent: Cannot write to ${path}: ${systemErrorText(error)}`);
    }
  }

  #admitsRefusal(facts: string): boolean {
    if (performance.now() - this.#recent.sinceMs > refusals.perMs)
      this.#recent = { sinceMs: performance.now(), refusals: new Set() };
    if (performance.now() - this.#today.sinceMs > dayMs)
      this.#today = { sinceMs: performance.now(), refusalBytes: 0 };
    const known = this.#recent.refusals;
    if (known.has(facts)) return false;
    if (known.size >= refusals.limit || this.#today.refusalBytes >= refusals.bytesPerDay)
      this.#skipped += 1;
    else known.add(facts);
    return known.has(facts);
  }
}

/** Resolves to whether the file was full. A link or a device, such as /dev/stdout, never is. */
async function rotateIfFull(path: string): Promise<boolean> {
  // The write that follows reports why the file can't be reached.
  const stats = await lstat(path).catch(() => undefined);
  if (stats === undefined || stats.size < rotation.limitBytes) return false;
  for (let number = rotation.keptFiles; number > 1; number -= 1) {
    await rename(`${path}.${number - 1}`, `${path}.${number}`).catch((error) => {
      if (errorCode(error) !== 'ENOENT') throw error;
    });
  }
  await rename(path, `${path}.1`);
  return true;
}

/**
 * Whether the file ends with a partial line. False if the file is missing or the agent cannot read
 * it.
 */
async function endsMidLine(path: string): Promise<boolean> {
  const file = await open(path).catch(() => undefined);
  if (file === undefined) return false;
  try {
    const { size } = await file.stat();
    if (size === 0) return false;
    const { buffer } = await file.read(Buffer.alloc(1), 0, 1, size - 1);
    return buffer.toString() !== '\n';
  } finally {
    await file.close();
  }
}
