import { appendFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { recordIo } from '@tserf/command/testing';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import {
  chooseRecipients,
  type RecipientsContext,
} from '../../../src/shared/recipients/choose-recipients.js';
import { addRecipients, type Recipient } from '../../../src/shared/recipients/recipients-file.js';

const db: Recipient = {
  node: 'db-1',
  key: 'age1db',
  path: '/env',
  to: { role: 'db' },
  cluster: 'prod',
};

let recipients: string;
beforeEach(async () => {
  recipients = join(await mkdtemp(join(tmpdir(), 'tserf-recipients-')), 'recipients');
  await addRecipients(recipients, [db]);
});
afterEach(() => rm(join(recipients, '..'), { recursive: true }));

function choose(
  changes: Partial<Recipient>,
  given: Partial<RecipientsContext['flags']> = {},
  { io } = recordIo(),
  others: readonly Recipient[] = [],
) {
  const claim = { ...db, ...changes, proof: [] };
  const flags = {
    recipients,
    'new-recipients': 'ask',
    'trust-domain': undefined,
    'known-hosts': undefined,
    ...given,
  } as const;
  const claims = [claim, ...others.map((other) => ({ ...other, proof: [] }))];
  return chooseRecipients({ flags, io, keyCommand: 'tserf push key' }, claim, {
    cluster: claim.cluster,
    claims,
    silent: [],
  });
}

test('a confirmation applies to one path, one selection of nodes and one cluster', async () => {
  expect(await choose({})).toEqual({ known: [db], added: [] });
  await expect(choose({ path: '/other' })).rejects.toThrow('nothing was sent');
  await expect(choose({ to: { role: 'bank' } })).rejects.toThrow('nothing was sent');
  await expect(choose({}, { 'trust-domain': 'test' })).rejects.toThrow('nothing was sent');
});

test("the agent cannot choose between the user's clusters", async () => {
  await addRecipients(recipients, [{ ...db, cluster: 'test' }]);
  await expect(choose({ cluster: 'test' })).rejects.toThrow('-trust-domain');
});

test('no flag accepts a changed key', async () => {
  const key = 'age1mallory';
  await expect(choose({ key }, { 'new-recipients': 'accept' })).rejects.toThrow('db-1 HAS CHANGED');
  expect(await choose({ key }, { 'new-recipients': 'skip' })).toEqual({ known: [db], added: [] });
});

test.each(['y', 'n'])('shows a new recipient, and respects the answer %s', async (answer) => {
  const terminal = recordIo({ size: { columns: 80, rows: 24 } });
  const chosen = choose({ node: 'db-2\x1b[2K x', key: 'age1new' }, {}, terminal);
  await vi.waitFor(() => expect(terminal.stderr()).toContain('[y/N]'), 10_000);
  terminal.press(answer);

  if (answer === 'y') expect((await chosen).added).toMatchObject([{ key: 'age1new' }]);
  else await expect(chosen).rejects.toThrow('nothing was sent');
  expect(terminal.stderr()).toContain('age1new  db-2\\x1b[2K\\u0020x');
  expect(terminal.stderr()).toContain('db-1 is offline or no longer a target');
});

test('a second key cannot hide behind the name of a new node', async () => {
  const own = { node: 'db-2' };
  const other = { ...db, node: 'db-2', key: 'age1mallory' };
  const chosen = choose(own, { 'new-recipients': 'accept' }, recordIo(), [other]);
  await expect(chosen).rejects.toThrow('two keys for one node');
});

test('a wrong known hosts path does not disable the check', async () => {
  const flags = { 'new-recipients': 'accept', 'known-hosts': '/none' } as const;
  await expect(choose({ node: 'db-2' }, flags)).rejects.toThrow('cannot read the known hosts');
});

test('a damaged line is an error, so that a changed key does not pass as a new one', async () => {
  await appendFile(recipients, '# a comment\n{"node":');
  await expect(choose({})).rejects.toThrow('line 3');
});

test('a node that two commands have confirmed at the same time counts once', async () => {
  await addRecipients(recipients, [db]);
  expect(await choose({})).toEqual({ known: [db], added: [] });
});
