import { TestOperator } from '@tserf/agent/testing';
import { checkKey, fingerprintOf, parseTrust, readKeyLine, withStamp } from '@tserf/signing';
import { expect, test } from 'vitest';
import { keysOf, withGrant, withoutKeys, withRevoked } from '../src/operators/edit-files.js';
import { run } from './support/terminal.js';

const ada = new TestOperator('ada');
const bob = new TestOperator('bob');
const bobsKey = readKeyLine(bob.line.replace(/^\S+ \S+ /, ''));
const file = withStamp(`# People\n${bob.line}\n${ada.line}`, 'signed', 1);

test("a grant replaces its key's roles, and sets its expiry", () => {
  const untilMs = Date.UTC(2030, 0, 1);
  const grant = { name: 'bob', roles: ['deploy.*', '!deploy.db@tserf'], key: bobsKey, untilMs };
  const trust = parseTrust({ operators: withGrant(file, { ...grant, isAuthority: false }) });
  const refusal = (role: string, atMs: number) => checkKey(bobsKey, role, atMs, trust).refusal;

  expect(refusal('deploy.shop@tserf', untilMs - 1)).toBeUndefined();
  expect(refusal('deploy.shop@tserf', untilMs)).toContain('expired');
  for (const role of ['deploy.db@tserf', 'admin@tserf'])
    expect(refusal(role, 1)).toContain('does not have the role');
});

test.for(['bob', fingerprintOf(bobsKey)])('a key is removed under all its names (%#)', (who) => {
  const text = `${file}${bob.line.replace('bob', 'ci')}\n`;

  expect(withoutKeys(text, keysOf(text, who))).toBe(`# People\n${ada.line}\n`);
});

test('a key is revoked once', () => {
  const once = withRevoked('# Lost', [bobsKey, bobsKey]);

  expect(parseTrust({ operators: '', revokedKeys: once }).revoked).toEqual([bobsKey]);
  expect(withRevoked(once, [bobsKey])).toBe(once);
});

test.for([
  [['bob'], 'at least one -role'],
  [['-role=a" ssh-rsa', 'bob'], 'spaces or quotes'],
  [['-role=exec', 'bob\neve'], 'one word'],
  [['-role=exec', '-until=2001-01-01', 'bob'], 'a future date'],
  [['-role=exec', '-until=soon', 'bob'], 'a future date'],
] as const)('operators add %j is refused', async ([args, reason]) => {
  const { code, stderr } = await run(['operators', 'add', ...args, 'bob.pub']);

  expect(code).toBe(1);
  expect(stderr).toContain(reason);
});

test.for(['\r', '\u2028'])(
  'signing a file never turns a comment into a key, or the reverse (%#)',
  (end) => {
    const hidden = `# tserf: signed at 0${end}${bob.line}\n`;
    const swallowing = `# People${end}# tserf: signed at 0\n${ada.line}\n`;

    const { signers } = parseTrust({ operators: withStamp(hidden + swallowing, 'signed', 1) });

    expect(signers.map(({ principals }) => principals)).toEqual(['ada']);
  },
);
