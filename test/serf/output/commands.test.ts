import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { SerfAnswers } from './answers.ts';
import { bareCases, startCases } from './cases.ts';
import { titled } from './run-case.ts';

/* Commands that need no agent have the same output and exit code as Serf's. */

const answers = new SerfAnswers('commands');

/** Config files with one error each, for agents that fail to start. */
const mistakes = {
  'unknown-key.json': '{"nonsense": 1}',
  'cut-short.json': '{"node_name": ',
  'wrong-type.json': '{"tags": {"a": 5}}',
  'list.json': '["x"]',
  'empty.json': '',
  'two-keyrings.json': '{"encrypt_key": "cw9HkMNnyrBEjJwYqmIt6w==", "keyring_file": "x"}',
  'two-tags.json': '{"tags": {"a": "b"}, "tags_file": "x"}',
  'event-limit.json': '{"user_event_size_limit": 9217}',
  'no-keys': '[]',
  tags: '{"a": "b"}',
  keyring: '["5K9OtfP7efFrNKe5WCQvXvnaXJ5cWP0SvXiwe0kkjM4="]',
};

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-answers-'));
  for (const [name, text] of Object.entries(mistakes)) writeFileSync(join(dir, name), text);
});
afterAll(() => rmSync(dir, { recursive: true }));

describe('without an agent', () => {
  test.each(bareCases.map(titled))('%s', async (title, one) => {
    await answers.expectSame(title, one);
  });
});

describe('an agent that fails to start', () => {
  test.each(startCases.map(titled))('%s', async (title, one) => {
    const args = one.args.map((argument) => argument.replace('DIR', dir));
    await answers.expectSame(title, { ...one, args }, undefined, dir);
  });
});
