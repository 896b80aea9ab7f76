import { RpcError } from '@tserf/client';
import { fakeAgent, fakeMember } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { run } from '../support/terminal.js';

/* test/platforms/shell-completion.test.ts runs the scripts in real shells. */

const agent = fakeAgent({
  members: [
    fakeMember({ name: 'web-2' }),
    fakeMember({ name: 'a\nb' }),
    fakeMember({ name: 'db 1' }),
  ],
});

async function complete(line: string, shell = 'zsh', { connect } = agent) {
  const env = { TSERF_WORDS: line.split(' ').join('\n') };
  const { stdout } = await run(['completion', shell], { env, connect });
  return stdout.trimEnd().split('\n');
}

test.each([
  ['mem', ['word', 'members:Lists the members of the cluster']],
  ['config s', expect.arrayContaining([expect.stringMatching(/^schema:/)])],
  ['members -det', ['flag', expect.stringMatching(/^-detailed:/)]],
  ['members --form', ['flag', expect.stringMatching(/^--format=:/)]],
  ['members -format=j', ['word', 'json:']],
  ['members -format ', ['word', 'text:', 'json:']],
  ['members -detailed ', ['word']],
  ['event -payload-file=x', ['file']],
  ['agent -config-dir ', ['directory']],
  ['rtt w', ['word', 'web-2:']],
  ['query -node=', ['word', 'web-2:']],
  ['nosuch -', ['flag']],
])('tserf %s', async (line, offers) => {
  expect(await complete(line)).toEqual(offers);
});

test('bash splits words at "=" and ":"', async () => {
  expect(await complete('rtt -rpc-addr = a : 1 ', 'bash')).toEqual(['word', 'web-2']);
  expect(agent.targets.at(-1)).toMatchObject({ address: 'a:1', timeoutMs: 2_000 });
});

test('without an agent, no names are offered, and no error is printed', async () => {
  const { connect } = fakeAgent({ connectError: new RpcError('CONNECT_FAILED', 'refused') });

  expect(await complete('rtt ', 'fish', { ...agent, connect })).toEqual(['word']);
});

test('an unknown shell is refused', async () => {
  const { code, stderr } = await run(['completion', 'tcsh']);

  expect(code).toBe(1);
  expect(stderr).toMatch(/^unknown shell "tcsh" \(choose bash, zsh or fish\)\n/);
});
