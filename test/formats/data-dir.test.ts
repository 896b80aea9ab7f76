import { existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { EventJournal } from '../../packages/agent/src/handlers/event-journal.ts';
import { eventKeyOf } from '../../packages/agent/src/plugins/handle-event.ts';
import { readRememberedCluster } from '../../packages/command/src/ssh/remembered-cluster.ts';
import { readRememberedServers } from '../../packages/command/src/ssh/remembered-servers.ts';
import { root } from '../../tools/build/setup.mjs';
import { samplesDir } from '../../tools/lint/check-samples.mjs';
import { releasedCommits } from '../../tools/release/released-commits.mjs';
import { eventually } from '../harness/eventually.ts';
import { runInProcess } from '../harness/in-process.ts';
import { writeNodeFiles } from './node-files.ts';
import { type Node, SampleCluster } from './sample-cluster.ts';

/*
 * Starts today's agents on the files that each released commit has left after `stories.ts`. The
 * tests of one sample build on each other.
 */

const samples = [...releasedCommits, 'current'];

/** These tests start more agents, so only those of the newest release run before each change. */
const slow = (sample: string) => ({ tags: [sample === releasedCommits.at(-1) ? 'ci' : 'nightly'] });

/** `history` shows a week by default, and the samples get older. */
const always = '-since=876000h';

describe.for(samples)('a cluster that %s has left', (sample) => {
  const copy = openCopy(sample, 'settled');
  const { tserf, json, read, until, versionsOf } = copy;
  const hasStops = sample !== 'f5dd0d67';
  /**
   * Here, a deploy to `web-2` has ended the stop of `mail` on that node alone. Now it ends it on all
   * nodes, which is why the sample fails the check in `config-check.test.ts`.
   */
  const hasPartialStop = sample === '58231df8';

  test('has the desired versions and the stops that it had', async () => {
    await until(async () =>
      expect(await versionsOf('deploy')).toEqual({
        api: ['1', '2'],
        blog: hasStops ? ['1, stopped', '1, stopped'] : ['1', '1'],
        docs: ['1', '1'],
        forum: ['2', '2'],
        mail: ['1', '2'],
        shop: ['2', '2'],
        wiki: ['1', '1'],
      }),
    );
  });

  test('manages the files that were pushed', async () => {
    const resources = ['conf.d/', 'db.env', 'motd', 'operators', 'revoked_keys'];
    const versions = await versionsOf('push');

    expect(Object.keys(versions)).toEqual(resources.map((name) => `/etc/${name}`));
    expect(versions['/etc/motd']).toEqual(['480c2336', '480c2336']);
    expect(Object.values(versions).flat().join()).not.toContain('desired');
  });

  test('has its history, without a version for the actions that have none', async () => {
    const entries = await json<HistoryEntry[]>(`history ${always}`);
    const lines = entries.map((each) => `${each.action} ${each.resource} ${each.version}`);

    expect(lines).toEqual(
      expect.arrayContaining([
        ...['update shop 3', 'rollback shop 2', 'update api by-bob', 'update /etc/motd 480c2336'],
        ...['restart shop null', 'forget legacy null', 'remove trial null'],
        ...(hasStops ? ['stop blog null', 'start docs null'] : []),
      ]),
    );
    expect(lines.join()).not.toContain('previewed');
  });

  test('refuses the revoked key, and the release that it has signed', async () => {
    expect(await tserf('deploy restart api -identity=./laptop/bob', 1)).toContain(
      'the key of bob@example.com is revoked',
    );
    expect(await tserf('deploy rollback api by-bob', 1)).toContain('no current operator');
  });

  test('knows the retirement, and the maintenance until it expires', async () => {
    const [, untilTime = ''] =
      /^spare is in maintenance .* until (\S+Z)/m.exec(copy.readTranscript()) ?? [];
    const maintenance = { node: 'spare', type: 'maintenance', reason: 'repair' };

    expect(await json('maintenance list')).toMatchObject([
      { node: 'retired', type: 'retired', by: 'ada@example.com' },
      ...(Date.parse(untilTime) <= Date.now() ? [] : [maintenance]),
    ]);
  });

  test('has a valid audit log, to which it appends', async () => {
    const log = 'web-1/data/web-1/audit.jsonl';
    const output = await tserf(`history -verify -operators=./web-1/etc/operators ./${log}`);

    expect(Number(/audit\.jsonl +(\d+)/.exec(output)?.[1])).toBeGreaterThan(80);
    // The node may catch up on an app at any time.
    const isAskedFor = (entry: string) => !entry.includes('"result":"accepted","reason":"reconci');
    expect(read(log).trim().split('\n').findLast(isAskedFor)).toContain('"refused"');
  });

  test('has its timeline', async () => {
    const url = `http://${copy.cluster.addressesOf('web-1').http}/api/history`;
    const search = async (text: string) => (await fetch(`${url}?text=${text}`)).text();

    expect(await search('rack')).toContain('rack=7');
    expect(await search('greet')).toContain('"kind":"event"');
  });

  test('remembers the event that a handler with `once` has handled', () => {
    const ltime = Number(read('web-1/greetings'));
    const event = { type: 'user', name: 'greet', ltime, payload: Buffer.from('hello') };
    const host = { log: Object(), warnUnreadable: expect.unreachable };
    const journal = new EventJournal(copy.cluster.path('web-1/data/web-1/greeter'), host);

    expect(journal.has(eventKeyOf(Object(event)))).toBe(true);
  });

  test('is remembered by the laptop', () => {
    const env = { TSERF_CLUSTER_FILE: copy.cluster.path('laptop/cluster') };
    const address = 'ssh://root@web-1.invalid';

    expect(readRememberedCluster(env)).toEqual({ name: 'sample', address });
    expect(readRememberedServers(env, 'sample')).toMatchObject([{ node: 'web-1', address }]);
  });

  test('gives a new node everything', slow(sample), async () => {
    const operators = read('web-1/etc/operators').replace(/\n.*/s, '\n');
    writeNodeFiles(copy.cluster, 'web-3', { operators, keyring: read('web-1/keyring') });
    await copy.start('web-3');

    await until(async () => expect(await tserf('deploy status shop', 1)).toContain('secret grant'));
    expect(copy.startsOn('web-3')).not.toHaveProperty('shop');
    // The laptop's file of recipients has the other nodes.
    const granted = await tserf('secret grant shop -new-recipients=accept');
    expect(granted.match(/(?<=UNPROVEN +\S+ +)\S+/g)).toEqual(['web-3']);

    await until(() => {
      expect(copy.startsOn('web-3')).toEqual({
        api: '1',
        docs: '1',
        forum: '2',
        wiki: '1',
        mail: '1',
        shop: '2 second-token kept-value',
      });
      for (const file of ['motd', 'conf.d/a.conf', 'conf.d/b.conf', 'operators', 'revoked_keys'])
        expect(read(`web-3/etc/${file}`)).toBe(read(`web-1/etc/${file}`));
    });
    expect(read('web-3/apps/shop/current/index')).toBe('shop 2');
    expect(read('web-3/etc/motd')).toBe('second\n');
    expect(statSync(copy.cluster.path('web-3/etc/conf.d/a.conf')).mode & 0o777).toBe(0o640);
    expect(existsSync(copy.cluster.path('web-3/etc/forgotten'))).toBe(false);
  });

  test('has restarted no app and repeated no migration by itself', async () => {
    const { savedActivity } = copy;
    const started = hasPartialStop && { 'web-1/started/mail': expect.stringMatching(/1 *\n$/) };

    await until(() => expect(copy.activity()).toEqual({ ...savedActivity, ...started }));
  });

  test('rolls back to an old release, which gets the secrets', slow(sample), async () => {
    await tserf('deploy rollback shop 1 -to=name=web-[12]');
    await tserf('push rollback /etc/motd b640e840');

    for (const node of ['web-1', 'web-2'] as const) {
      expect(copy.startsOn(node)['shop']).toBe('1 second-token kept-value');
      expect(read(`${node}/apps/shop/current/index`)).toBe('shop 1');
    }
    expect(read('web-3/etc/motd')).toBe('first\n');
  });

  test('keeps the modes of pushed files, whatever their source has now', slow(sample), async () => {
    const modeOf = (path: string) => (statSync(copy.cluster.path(path)).mode & 0o777).toString(8);
    copy.cluster.write('private/motd', 'third\n', 0o600);
    // Each node gets this like a new one, from the push alone.
    for (const node of ['web-2', 'web-3']) rmSync(copy.cluster.path(node, 'etc/motd'));

    const output = await tserf('push ./private/motd -path=/etc/motd -batch=100%');

    expect(output).toContain('more readable than the source');
    for (const node of ['web-1', 'web-2', 'web-3'])
      expect([read(`${node}/etc/motd`), modeOf(`${node}/etc/motd`)]).toEqual(['third\n', '644']);
  });

  if (hasStops)
    test('keeps an app stopped until it is started, with its secret', slow(sample), async () => {
      expect(await tserf('deploy blog 2', 1)).toContain('blog was stopped by ada@example.com');

      await tserf('secret grant blog -new-recipients=accept');
      await tserf('deploy start blog -batch=100%');

      for (const node of ['web-1', 'web-2', 'web-3'] as const)
        expect(copy.startsOn(node)['blog']).toBe('1 blog-token');
    });

  test('has found nothing unreadable', async () =>
    expect(await copy.complaintsExcept(/run "tserf secret grant/)).toEqual([]));
});

for (const sample of samples)
  describe(`a deploy during which ${sample} was killed`, slow(sample), () => {
    const copy = openCopy(sample, 'interrupted');
    const { tserf, until, versionsOf } = copy;

    test('is undone, and can be repeated', async () => {
      await until(async () => expect(await versionsOf('deploy')).toEqual({ shop: ['1', '1'] }));
      expect(copy.startsOn('web-2')).toEqual({ shop: '1 first-token' });
      expect(await tserf(`history ${always}`)).toMatch(/deploy shop 2 +interrupted/);

      copy.cluster.write('source/index', 'shop 2');
      await tserf('deploy shop 2 ./source');

      expect(copy.startsOn('web-1')).toEqual({ shop: '2 first-token' });
      expect(copy.startsOn('web-2')).toEqual({ shop: '2 first-token' });
    });

    test('has left nothing unreadable', async () =>
      expect(await copy.complaintsExcept(/shop 2 interrupted|lost touch with its rollout/)).toEqual(
        [],
      ));
  });

interface HistoryEntry {
  readonly action: string;
  readonly resource: string;
  readonly version: string | null;
}

interface ResourceStatus {
  readonly resource: string;
  readonly nodes: readonly {
    readonly name: string;
    readonly version: string | null;
    readonly desired: string | null;
    readonly phase: string | null;
    readonly stop: object | null;
  }[];
}

/** Runs `web-1` and `web-2` on a copy of a sample, for the tests of the current suite. */
function openCopy(sample: string, story: string) {
  const basePath = join(samplesDir, sample, story);
  let cluster: SampleCluster;
  let savedActivity: Record<string, string>;

  beforeAll(async () => {
    cluster = await SampleCluster.create(root);
    cluster.restore(`${basePath}.jsonl`);
    savedActivity = activity();
    await start('web-1', 'web-2');
  });

  afterAll(() => cluster.remove());

  const read = (path: string) => readFileSync(cluster.path(path), 'utf8');

  function run(line: string, node: Node = 'web-1') {
    const args = line.split(' ').map((word) => word.replace('./', `${cluster.dir}/`));
    return runInProcess(args, cluster.environmentFor(node));
  }

  /** Runs a command against `web-1`, checks its exit code, and returns its output. */
  async function tserf(line: string, expectedCode = 0): Promise<string> {
    const { code, stdout, stderr } = await run(line);
    expect(code, `tserf ${line}\n${stderr}${stdout}\n${cluster.log}`).toBe(expectedCode);
    return stderr + stdout;
  }

  async function json<T>(line: string): Promise<T> {
    return JSON.parse((await run(`${line} -format=json`)).stdout);
  }

  function until(check: () => unknown): Promise<unknown> {
    return eventually(check, { withinMs: 90_000, everyMs: 500 }).catch((error) => {
      throw new Error(`${error.message}\n${cluster.log}`, { cause: error.cause });
    });
  }

  async function start(...nodes: readonly Node[]): Promise<void> {
    await cluster.start(...nodes);
    for (const node of nodes)
      await until(async () => expect(await tserf('members -status=alive')).toContain(node));
  }

  /** Returns what the web servers have of each resource, and how that differs from the desired. */
  async function versionsOf(kind: 'deploy' | 'push'): Promise<Record<string, string[]>> {
    const statuses = await json<ResourceStatus[]>(`${kind} status`);
    const textOf = ({ version, desired, phase, stop }: ResourceStatus['nodes'][number]) =>
      [version, version !== desired && `desired ${desired}`, phase, stop && 'stopped']
        .filter(Boolean)
        .join(', ');
    return Object.fromEntries(
      statuses.map(({ resource, nodes }) => [
        resource,
        nodes.filter(({ name }) => name.startsWith('web')).map(textOf),
      ]),
    );
  }

  /** Returns the version and the secrets with which each app was last started on a node. */
  function startsOn(node: Node): Record<string, string | undefined> {
    const lastLineOf = (app: string) => read(`${node}/started/${app}`).trim().split('\n').at(-1);
    const apps = readdirSync(cluster.path(node, 'started'));
    return Object.fromEntries(apps.map((app) => [app, lastLineOf(app)]));
  }

  /** Returns all migrations, and all starts on the sample's own nodes. */
  function activity(): Record<string, string> {
    const starts = ['web-1/started', 'web-2/started'].flatMap((dir) =>
      readdirSync(cluster.path(dir)).map((app) => `${dir}/${app}`),
    );
    return Object.fromEntries(['migrations', ...starts].map((path) => [path, read(path)]));
  }

  /** Returns the errors in the status and in the agents' logs. */
  async function complaintsExcept(expected: RegExp): Promise<string[]> {
    const complaint = /unreadable|invalid data|damaged|cannot read|\[ERR/i;
    const { stdout } = await run('status');

    expect(stdout).toMatch(/^shop /m);
    return `${stdout}${cluster.log}`
      .split('\n')
      .filter((line) => complaint.test(line) && !expected.test(line));
  }

  return {
    get cluster() {
      return cluster;
    },
    get savedActivity() {
      return savedActivity;
    },
    readTranscript: () => readFileSync(`${basePath}.txt`, 'utf8'),
    activity,
    complaintsExcept,
    json,
    read,
    start,
    startsOn,
    tserf,
    until,
    versionsOf,
  };
}
