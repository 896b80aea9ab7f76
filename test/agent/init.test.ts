// @module-tag ci
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { Agent, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { killAll } from '../harness/processes.ts';

const dir = mkdtempSync(join(tmpdir(), 'tserf-init-'));
const ada = TestKey.make(dir, 'ada');
const operatorsOf = (node: string) => join(dir, node, 'operators');

afterAll(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

async function start(node: string): Promise<Agent> {
  const own = `-config-dir=${join(dir, node)}`;
  await call(
    tserf,
    'init',
    own,
    '-trust-domain=test',
    `-operator=${ada.path}.pub`,
    '-bind=127.0.0.1',
  );
  // Remove the keyring and the seeds, because each node was initialized with its own key and the
  // test joins them explicitly.
  const path = join(dir, node, 'agent.yaml');
  writeFileSync(path, readFileSync(path, 'utf8').replace(/^(keyring_file|retry_join).*/gm, ''));
  return Agent.start(tserf, { node, flags: [own, `-data-dir=${dir}/data`] });
}

test('after init, an admin pushes the operators file, and sees which nodes keep their own', async () => {
  const [a, b] = await Promise.all([start('a'), start('b')]);
  await a.join(b);
  const file = join(dir, 'new');
  writeFileSync(file, `ada namespaces="*@tserf" ${ada.line}\n`);
  const push = ({ node, rpc }: Agent, ...more: string[]) =>
    call(
      tserf,
      'push',
      file,
      `-path=${operatorsOf(node)}`,
      `-rpc-addr=${rpc}`,
      `-identity=${ada.path}`,
      ...more,
    );

  const first = await push(a);
  expect(first.stdout).toContain(`b  rejected: it uses ${operatorsOf('b')} and `);
  expect(first.code).toBe(1);
  expect(await push(a, '-to=name=a')).toMatchObject({ code: 0 });
  expect(await push(b)).toMatchObject({ code: 0 });

  for (const node of ['a', 'b'])
    expect(readFileSync(operatorsOf(node), 'utf8')).toContain(
      `ada namespaces="*@tserf" ${ada.line}\n# tserf: signed at `,
    );
});

test('pushing the operators file warns about a role that never matches, and about a removed key', async () => {
  const { node, rpc } = await start('c');
  const push = async (text: string) => {
    const file = join(dir, 'next');
    writeFileSync(file, `ada namespaces="*@tserf" ${ada.line}\n${text}`);
    const flags = [`-path=${operatorsOf(node)}`, `-rpc-addr=${rpc}`, `-identity=${ada.path}`];
    return (await call(tserf, 'push', file, ...flags)).stderr.match(/^Warning: .*/gm);
  };

  expect(await push(`bob namespaces="deploy.shop" ${TestKey.make(dir, 'bob').line}\n`)).toEqual([
    expect.stringContaining('"deploy.shop" of bob never matches'),
  ]);
  expect(await push('')).toEqual([
    expect.stringMatching(/a key for bob is being removed, so new nodes/),
  ]);
});

test('a rotated key survives a restart, and new invitations carry it', async () => {
  const dirOf = (node: string) => `-config-dir=${join(dir, node)}`;
  const keysOf = (node: string) => JSON.parse(readFileSync(join(dir, node, 'keyring'), 'utf8'));
  const run = (node: string) =>
    Agent.start(tserf, { node, flags: [dirOf(node), `-data-dir=${dir}/data`] });
  // The invitations contain this address, so use one that no other test listens on.
  const init = (...args: string[]) => ['init', '-bind=127.45.39.1', '-format=json', ...args];
  const invite = async (node: string) => {
    const { stdout } = await call(tserf, ...init(dirOf('first'), `-operator=${ada.path}.pub`));
    const input = JSON.parse(stdout).invitation;
    execFileSync(tserf.command, [...tserf.before, ...init(dirOf(node), '-join')], { input });
  };
  await invite('second');
  const before = keysOf('first');
  const [first, second] = await Promise.all([run('first'), run('second')]);
  await second.join(first);
  await eventually(async () => expect(await first.statuses()).toMatchObject({ second: 'alive' }), {
    withinMs: 30_000,
  });

  expect(await call(tserf, 'keys', 'rotate', `-rpc-addr=${first.rpc}`)).toMatchObject({ code: 0 });
  await second.kill();
  const restarted = await run('second');
  await invite('third');

  const after = keysOf('first');
  expect(after).toHaveLength(1);
  expect(after).not.toEqual(before);
  expect(keysOf('third')).toEqual(after);
  expect(await restarted.join(first)).toMatchObject({ code: 0 });
});
