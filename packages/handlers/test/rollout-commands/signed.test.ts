import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CommandError } from '@tserf/command';
import { fakeAgent } from '@tserf/command/testing';
import type { VersionSpec } from '@tserf/rollout/protocol';
import { afterAll, expect, test } from 'vitest';
import { fileSetOf, limits } from '../shared/files.js';
import { run } from './run.js';

const home = mkdtempSync(join(tmpdir(), 'tserf-signing-'));
afterAll(() => rmSync(home, { recursive: true }));
mkdirSync(join(home, '.ssh'));
execFileSync('ssh-keygen', ['-t', 'ed25519', '-N', '', '-f', join(home, '.ssh', 'id_ed25519')]);
const build = join(home, 'build');
const file = join(build, 'a');
mkdirSync(build);
writeFileSync(file, 'hello');
chmodSync(file, 0o644);
const { manifest } = fileSetOf({ a: 'hello' });

/** Submits a spec through an agent that tries to trick the client into signing something else. */
async function give(
  line: string,
  {
    content = { manifest: 'evil', reload: 'evil' } as object,
    earliestMs = 1,
    signatures = 'require',
    HOME = home,
  } = {},
) {
  const lie = { resource: 'db', version: '6.6', to: { name: 'evil' }, evidence: {}, hook: 'x' };
  let given: unknown;
  const { connect } = fakeAgent({
    call({ name }, input: { envelope: VersionSpec['envelope'] }) {
      if (name === 'signing') return { action: 'exec', signatures };
      if (name === 'limits') return limits;
      if (name === 'missing') return { batches: [] };
      if (name === 'stage') return { content };
      if (name === 'pushedModes') return { last: null, hasOlderNodes: false };
      if (name === 'turn')
        return { status: 'ready', draft: { subject: { ...lie, content }, earliestMs } };
      const { command, signature } = input.envelope.spec;
      given = signature === undefined ? 'unsigned' : JSON.parse(command);
      throw new CommandError('the test ends here');
    },
  });
  const env = { HOME, PATH: process.env['PATH'] ?? '', TSERF_TRUST_DOMAIN: 'test' };
  return { ...(await run(line.split(' '), { connect, env })), given };
}

test.for([`deploy shop 1.2 ${build}`, `push ${file} -path=/a`])(
  'an agent cannot change what is signed (%#)',
  async (line) => {
    const { given } = await give(`${line} -to=role=web`);

    expect(given).toMatchObject({
      trustDomain: 'test',
      to: { role: 'web' },
      content: { manifest },
      rolloutKey: expect.any(String),
    });
    expect(JSON.stringify(given)).not.toMatch(/"(evil|exec|db|6\.6|hook|isKept)"/);
  },
);

test("only a dry run's spec is signed as a dry run", async () => {
  expect((await give(`deploy shop 1.2 ${build} -dry-run`)).given).toHaveProperty('type', 'dry-run');
  expect((await give(`deploy shop 1.2 ${build}`)).given).toHaveProperty('type', 'update');
});

test.for([
  ['deploy shop 1.2', { type: 'update', isKept: true }],
  ['deploy rollback shop 6.6', { type: 'rollback' }],
] as const)(
  'the spec of "%s" tells the nodes that its signer has not seen the content',
  async ([line, fields]) => {
    expect((await give(line)).given).toMatchObject({ resource: 'shop', ...fields });
  },
);

test('a digest from the agent is signed as new only if the targets will compare it with the tag', async () => {
  const digest = `sha256:${'e'.repeat(64)}`;
  const chosen = `sha256:${'a'.repeat(64)}`;
  const offer = async (content: object, flag = '') =>
    (await give(`deploy shop 1.2${flag}`, { content })).given;

  const fromTag = await offer({ digest, isFromTag: true });

  expect(fromTag).toHaveProperty('content', { digest, isFromTag: true });
  expect(fromTag).not.toHaveProperty('isKept');
  expect(await offer({ digest })).toHaveProperty('isKept', true);
  expect(await offer({ digest, isFromTag: true, more: 1 })).toHaveProperty('isKept', true);
  expect(await offer({ digest }, ` -checksum=${chosen}`)).toHaveProperty('content', {
    digest: chosen,
  });
});

test('an agent cannot choose a later time', async () => {
  const later = await give('deploy shop 1.2', { earliestMs: Date.now() + 3_600_000 });

  expect(later).toMatchObject({
    given: undefined,
    stdout: expect.stringContaining('in the future'),
  });
});

test("without a key, a spec is submitted only if 'signatures' is 'log', with a warning", async () => {
  const HOME = join(home, 'other');

  expect(await give('deploy shop 1.2', { HOME })).toMatchObject({ code: 1, given: undefined });
  expect(await give('deploy shop 1.2', { HOME, signatures: 'log' })).toMatchObject({
    given: 'unsigned',
    stderr: expect.stringContaining('Warning'),
  });
});

test('after a spec signed with a fast clock, the next one waits and uses the correct time', async () => {
  const earliestMs = Date.now() + 1_500;

  const { given } = await give('deploy shop 1.2', { earliestMs });

  expect(given).toSatisfy(({ atMs }) => atMs >= earliestMs && atMs <= Date.now());
});

test('an agent cannot redirect a rollback to a different version than the one named', async () => {
  expect(await give('deploy rollback shop 1.1')).toMatchObject({
    code: 1,
    given: undefined,
    stdout: expect.stringContaining('the agent proposed 6.6 instead of 1.1'),
  });
});

test('a rollback signs targets from the agent only without -to, and marks them', async () => {
  expect((await give('deploy rollback shop 6.6')).given).toHaveProperty('inheritsTargets', true);
  expect((await give('deploy rollback shop 6.6 -to=a=b')).given).toHaveProperty('to', { a: 'b' });
});
