import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { EventJournal } from '../../src/handlers/event-journal.js';

let dir: string;
let log: string[];
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-journal-'));
  log = [];
});
afterEach(() => rmSync(dir, { recursive: true }));

const open = (path = dir, fileLimit?: number) =>
  new EventJournal(
    path,
    {
      log: (level, text) => log.push(`[${level}] ${text}`),
      warnUnreadable: (_, message) => log.push(message),
    },
    fileLimit,
  );

/** Pads a name to the key length of 22 characters. */
const keyOf = (name: string) => name.padEnd(22, '+');

function handle(journal: EventJournal, ...names: readonly string[]): boolean[] {
  return names.map(keyOf).map((key) => {
    const isNew = journal.begin(key);
    if (isNew) journal.end(key, true);
    return isNew;
  });
}

test('remembers handled events across a restart', () => {
  const path = join(dir, 'new', 'directory');

  expect(handle(open(path), 'a', 'b', 'a')).toEqual([true, true, false]);
  expect(handle(open(path), 'a', 'b', 'c')).toEqual([false, false, true]);
  expect(log).toEqual([]);
});

test('an event in progress cannot be claimed again, but an unhandled one can', () => {
  const journal = open();

  expect([journal.begin('a'), journal.begin('a')]).toEqual([true, false]);
  journal.end('a', false);

  expect(journal.begin('a')).toBe(true);
  expect(open().begin('a')).toBe(true);
});

test('a crash in the middle of a line loses only that line', () => {
  handle(open(), 'a', 'b');
  const file = join(dir, '.handled');
  writeFileSync(file, readFileSync(file).subarray(0, -5));

  expect(handle(open(), 'a', 'b', 'c')).toEqual([false, true, true]);
  expect(handle(open(), 'a', 'b', 'c')).toEqual([false, false, false]);
});

test('NUL bytes from a power failure do not hide the preceding event', () => {
  handle(open(), 'a');
  appendFileSync(join(dir, '.handled'), Buffer.alloc(23));

  expect(handle(open(), 'a')).toEqual([false]);
});

test('forgets the oldest events, in memory and on disk', () => {
  const ids = Array.from({ length: 100 }, (_, index) => `event ${index}`);
  const journal = open(dir, 10);
  handle(journal, ...ids);

  for (const each of [journal, open(dir, 10)]) {
    const known = ids.filter((id) => !each.begin(keyOf(id)));
    expect(known.length).toBeGreaterThanOrEqual(10);
    expect(known.length).toBeLessThan(20);
    expect(known).toEqual(ids.slice(-known.length));
  }
  const bytes = readdirSync(dir).map((name) => readFileSync(join(dir, name)).length);
  expect(Math.max(...bytes)).toBeLessThan(300);
});

test('unrelated content in the file is ignored', () => {
  appendFileSync(join(dir, '.handled'), Buffer.from('\0\xff\n\n'.repeat(1_000), 'latin1'));

  expect(handle(open(), 'a')).toEqual([true]);
  expect(handle(open(), 'a')).toEqual([false]);
});

test('works in memory when the disk fails, and warns once', () => {
  writeFileSync(join(dir, 'file'), '');
  const journal = open(join(dir, 'file', 'x'));

  expect(handle(journal, 'a', 'b', 'a')).toEqual([true, true, false]);
  expect(log).toContainEqual(
    expect.stringMatching(/^\[WARN\] agent: Cannot write .*not a directory$/),
  );
  expect(log.length).toBeLessThan(5);
});

test('an unreadable file is reported and kept, and the journal goes on', () => {
  mkdirSync(join(dir, '.handled'));

  handle(open(), 'a');

  expect(handle(open(), 'a')).toEqual([false]);
  expect(log).toEqual([expect.stringMatching(/^cannot read .*\.handled: /)]);
  expect(readdirSync(dir)).toContainEqual(expect.stringContaining('.handled.unreadable-'));
});
