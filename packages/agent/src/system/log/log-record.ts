import type { Logger, LogLevel } from '@tserf/core';

/** Writes a log record. */
export type Log = (level: LogLevel, text: string) => void;

/**
 * One log record. `text` starts with a component prefix (`agent: …`, `serf: …`) and may contain
 * line breaks.
 */
export interface LogRecord {
  readonly level: LogLevel;
  readonly text: string;
  /** The record in Serf's format: `2026/11/23 12:37:56 [INFO] agent: …` (protocol/agent §12.1). */
  readonly line: string;
}

/**
 * Maximum length of a record's text, which is twice the limit for script output. A limit is needed
 * because records are kept in memory, and some contain data from other members.
 */
const textLimit = 16_384;

/** Creates a record. Overlong text is truncated, with a note. */
export function logRecord(level: LogLevel, whole: string, when: Date): LogRecord {
  const text = whole.length > textLimit ? truncate(whole) : whole;
  return { level, text, line: `${timestamp(when)} [${level}] ${text}` };
}

function truncate(text: string): string {
  // Copy through a buffer, because a string slice would keep the whole string in memory.
  const start = Buffer.from(text.slice(0, textLimit)).toString();
  return `${start}… (${text.length} characters total)`;
}

let latest = { second: Number.NaN, text: '' };

/** Formats the local time, to the second. */
function timestamp(when: Date): string {
  const second = Math.floor(when.getTime() / 1_000);
  if (latest.second !== second) latest = { second, text: formatted(when) };
  return latest.text;
}

function formatted(when: Date): string {
  const date = [when.getFullYear(), when.getMonth() + 1, when.getDate()].map(twoDigits).join('/');
  const time = [when.getHours(), when.getMinutes(), when.getSeconds()].map(twoDigits).join(':');
  return `${date} ${time}`;
}

function twoDigits(number: number): string {
  return String(number).padStart(2, '0');
}

const ranks: { readonly [level in LogLevel]: number } = {
  TRACE: 0,
  DEBUG: 1,
  INFO: 2,
  WARN: 3,
  ERR: 4,
};

export function isAtLeast(level: LogLevel, minimum: LogLevel): boolean {
  return ranks[level] >= ranks[minimum];
}

export function isLogLevel(text: string): text is LogLevel {
  return Object.hasOwn(ranks, text);
}

/** Returns an object with one function for each level. */
export function loggerOf(log: Log): Logger {
  return {
    debug: (text) => log('DEBUG', text),
    info: (text) => log('INFO', text),
    warn: (text) => log('WARN', text),
    error: (text) => log('ERR', text),
  };
}
