// @module-tag nightly
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { recentOutput } from '../../harness/agents.ts';
import { balancer, Fleet } from './fleet.ts';

let fleet: Fleet;
beforeEach(async () => {
  fleet = new Fleet();
  await fleet.startBalancer();
  await Promise.all(['web-1', 'web-2'].map(startWeb));
  await fleet.meet(balancer, 'web-1', 'web-2');
});
afterEach(() => fleet.tearDown());

const accept = '-new-recipients=accept';

/**
 * Starts a web server whose app records its secrets on each start. If `TOKEN` contains the node's
 * name, the app prints it and is unhealthy.
 */
function startWeb(name: string): Promise<void> {
  const notes = {
    dir: fleet.path(name, 'notes'),
    after: `echo "$TOKEN $OTHER" >> ${fleet.path(name, 'starts')}; while test -e ${fleet.path(name, 'hold')}; do sleep 0.1; done`,
    health: `case "$TOKEN" in *${name}*) echo "bad token $TOKEN"; exit 1;; esac`,
    health_timeout: '1s',
    healthy_for: '1ms',
  };
  return fleet.start([name], { profile: 'lan', apps: { shop: undefined, notes } });
}

function startsOn(name: string): string[] {
  const file = fleet.path(name, 'starts');
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : [];
  return lines.map((line) => line.trim());
}

function withRecipients(verb: string, ...args: readonly string[]) {
  return fleet.run(balancer, 'secret', verb, 'notes', `-recipients=${fleet.path('keys')}`, ...args);
}

function set(text: string, ...args: readonly string[]) {
  writeFileSync(fleet.path('env'), text);
  return withRecipients('set', `-env-file=${fleet.path('env')}`, ...args);
}

async function succeeds<Done extends { code: unknown }>(command: Promise<Done>): Promise<Done> {
  const done = await command;
  expect(done.code, fleet.report(done)).toBe(0);
  return done;
}

const deploy = () => fleet.run(balancer, 'deploy', 'notes', '1', fleet.writeRelease('1'));

const status = () => fleet.run(balancer, 'deploy', 'status');

/** Lists the files on these nodes that contain the text, excluding the app's own record. */
function filesWith(text: string, ...names: readonly string[]): string[] {
  const args = ['-rlsF', '--exclude=starts', text, ...names.map((name) => fleet.path(name))];
  return spawnSync('grep', args, { encoding: 'utf8' }).stdout.split('\n').filter(Boolean);
}

test('secrets precede the first release, change with one restart, and appear in no output', async () => {
  const seen: unknown[] = [];
  const first = await succeeds(set('TOKEN=swordfish-1\nOTHER=marlin-1', accept));
  expect(first.result).toMatchObject({ names: ['TOKEN', 'OTHER'], committed: true });
  expect(first.stderr).toContain('Encrypting for web-1, web-2\n');
  await succeeds(deploy());

  seen.push(first, await succeeds(set('TOKEN=swordfish-2\nOTHER=marlin-2')));
  const starts = ['swordfish-1 marlin-1', 'swordfish-2 marlin-2'];
  expect([startsOn('web-1'), startsOn('web-2')]).toEqual([starts, starts]);

  // The canary accepts this value but web-2 doesn't, so the canary must be restarted again with the
  // previous value.
  const broken = await set('TOKEN=swordfish-web-2');
  expect(broken, fleet.report(broken)).toMatchObject({ code: 1, result: { committed: false } });
  expect(JSON.stringify(broken.result.rollout)).toContain('bad token ***');
  starts.push('swordfish-web-2 marlin-2', 'swordfish-2 marlin-2');
  expect([startsOn('web-1'), startsOn('web-2')]).toEqual([starts, starts]);
  expect((await succeeds(status())).result).toMatchObject([{ resource: 'notes' }]);

  await succeeds(withRecipients('unset', 'OTHER'));
  expect(startsOn('web-2').at(-1)).toBe('swordfish-2');
  await fleet.until(() => expect(filesWith('marlin', 'web-1', 'web-2')).toEqual([]));
  const list = await succeeds(fleet.run(balancer, 'secret', 'list', 'notes'));
  expect(list.result).toMatchObject({
    secrets: [{ name: 'TOKEN', by: 'ada@example.com' }],
    missing_on: [],
  });

  seen.push(broken, list, await fleet.run(balancer, 'history'));
  seen.push(recentOutput(fleet.agents, Number.POSITIVE_INFINITY));
  expect(JSON.stringify(seen)).not.toMatch(/swordfish|marlin/);
  expect(filesWith('swordfish', balancer)).toEqual([]);
  const modes = filesWith('swordfish', 'web-1').map((file) => statSync(file).mode);
  expect(new Set(modes)).toEqual(new Set([0o100600]));
});

test('a change survives the crash of a node, and cancel undoes one', async () => {
  const hold = fleet.path('web-2', 'hold');
  const running = () => ['web-1', 'web-2'].map((name) => startsOn(name).at(-1));
  await succeeds(set('TOKEN=a\nOTHER=a', accept));
  await succeeds(deploy());

  writeFileSync(hold, '');
  const canceled = set('TOKEN=b\nOTHER=b');
  await fleet.until(() => expect(running()).toEqual(['b b', 'b b']));
  const cancel = fleet.run(balancer, 'deploy', 'cancel', 'notes/secrets');
  await fleet.until(() => expect(filesWith('cancel', balancer)).not.toEqual([]));
  rmSync(hold);
  await succeeds(cancel);
  expect(await canceled).toMatchObject({ code: 1, result: { committed: false } });
  expect(running()).toEqual(['a a', 'a a']);

  writeFileSync(hold, '');
  const crashed = set('TOKEN=c\nOTHER=c');
  await fleet.until(() => expect(running()).toEqual(['c c', 'c c']));
  await fleet.cutPower('web-2');
  rmSync(hold);
  await fleet.start(['web-2']);
  // The result depends on whether the others have declared the node failed in the meantime.
  const expected = (await crashed).result.committed ? 'c c' : 'a a';
  await fleet.until(async () => {
    expect(await status()).toMatchObject({ code: 0 });
    expect(running()).toEqual([expected, expected]);
  });
});

test('a new server waits, drained, for a grant', async () => {
  await succeeds(set('TOKEN=swordfish\nOTHER=marlin', accept));
  await succeeds(deploy());
  await startWeb('web-3');
  await fleet.until(async () => {
    const problem = expect.stringContaining('run "tserf secret grant notes"');
    expect(await status()).toMatchObject({ code: 1, result: [{ nodes: [{}, {}, { problem }] }] });
    expect(await fleet.tagsOf('web-3')).toMatchObject({ drain: 'notes' });
  });
  expect(await withRecipients('grant')).toMatchObject({ code: 1 });
  expect(filesWith('swordfish', 'web-3')).toEqual([]);

  expect((await succeeds(withRecipients('grant', accept))).result.granted).toEqual(['web-3']);
  await fleet.until(async () => expect(await status()).toMatchObject({ code: 0 }));
  for (const name of ['web-1', 'web-2', 'web-3'])
    expect(startsOn(name)).toEqual(['swordfish marlin']);
});

test('a node that was offline restarts once with all changes', async () => {
  await succeeds(set('TOKEN=swordfish-1\nOTHER=marlin', accept));
  await succeeds(deploy());
  await fleet.cutPower('web-2');
  await fleet.until(async () =>
    expect(await fleet.agent(balancer).statuses()).toHaveProperty(['web-2'], 'failed'),
  );
  const refused = await set('TOKEN=swordfish-3', '-allow-downtime');
  expect(refused.code).toBe(1);
  expect(JSON.stringify(refused)).toContain('notes is offline on web-2');
  await succeeds(set('TOKEN=swordfish-2', '-allow-downtime', '-allow-offline'));
  await succeeds(withRecipients('unset', 'OTHER', '-allow-downtime', '-allow-offline'));

  await fleet.start(['web-2']);
  await fleet.until(() => expect(startsOn('web-2').at(-1)).toBe('swordfish-2'));
  await fleet.until(async () => expect(await status()).toMatchObject({ code: 0 }));
  expect(startsOn('web-2')).toEqual(['swordfish-1 marlin', 'swordfish-2']);
  await fleet.until(() => expect(filesWith('marlin', 'web-2')).toEqual([]));
});
