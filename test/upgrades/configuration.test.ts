// @module-tag nightly
// @module-tag needs/history
import { once } from 'node:events';
import { mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { killAll } from '../harness/processes.ts';
import { command, old, PlainNode, patiently, untilAlive } from './plain-node.ts';

/*
 * Follows the changelog's steps from 0.1.0 that concern an agent's configuration and its clients.
 * The tests build on each other.
 */

interface PagerDutyEvent {
  readonly event_action: 'trigger' | 'resolve';
  readonly dedup_key: string;
}

const dir = mkdtempSync(join(tmpdir(), 'tserf-old-configuration-'));
const web = await PlainNode.create(dir, 'web');
const db = await PlainNode.create(dir, 'db', web);
const etc = join(web.dir, 'etc');
const tokens = { ci: '', monitoring: '' };

/** Stands in for PagerDuty, a chat, and a site that `db` checks on behalf of `web`. */
const outsidePort = await freePort();
const outsideUrl = `http://127.0.0.1:${outsidePort}`;
const outside = { siteVisits: 0, events: [] as PagerDutyEvent[], chat: [] as unknown[] };
const outsideServer = createServer(async (request, response) => {
  if (request.url === '/site') outside.siteVisits += 1;
  else if (request.url === '/chat') outside.chat.push(await json(request));
  else outside.events.push((await json(request)) as PagerDutyEvent);
  response.end('{}');
});

/** The next hours on the east coast of America, with or without daylight saving time, but not in UTC. */
const easternHours = [-5, -4, -3].map((offset) => (new Date().getUTCHours() + offset + 24) % 24);

const tags = { city: 'Zürich', rack: 'b', zone: 'west', tier: 'gold', team: 'shop' };

const check = (exitCode: number) => command(tserf, `config check ${etc}`, exitCode);

const rename = (from: string, to: string) => renameSync(join(etc, from), join(etc, to));

async function tagsOfWeb() {
  return (await db.agent.members()).find(({ name }) => name === 'web')?.tags;
}

function request(node: PlainNode, path: string, token = '', body?: object): Promise<Response> {
  const headers = {
    'content-type': 'application/json',
    ...(token && { authorization: `Bearer ${token}` }),
  };
  const post = body && { method: 'POST', body: JSON.stringify(body) };
  return fetch(`http://${node.http}${path}`, { headers, ...post });
}

async function statusOfEvent(node: PlainNode, token?: string): Promise<number> {
  const response = await request(node, '/api/event', token, { name: 'hello' });
  await response.body?.cancel();
  return response.status;
}

async function untilPageHas(path: string, token: string, text: string): Promise<void> {
  await eventually(async () => {
    expect(await (await request(web, path, token)).text()).toContain(text);
  }, patiently);
}

/** Sends five events with one name at once, and resolves to those that the script of `db` gets. */
async function handledOfBurst(): Promise<string[]> {
  db.write('burst', '');
  const line = (payload: string) => `event -rpc-addr=${db.agent.rpc} burst ${payload}`;
  // Only today's command line runs in this process, which is fast enough for a burst.
  for (const payload of '12345') await command(tserf, line(payload));
  await eventually(() => expect(db.read('burst')).toContain('5'), patiently);
  return db.read('burst').trim().split('\n');
}

async function durationOfQueryMs(flags: string): Promise<number> {
  const startMs = performance.now();
  expect(await db.run(`query ${flags} -- load`)).toContain('Total Responses: 2');
  return performance.now() - startMs;
}

/** Each of these passes with 0.1.0, and must still pass after the upgrade. */
const features: Record<string, () => Promise<void>> = {
  'a schedule follows its time zone': async () => {
    web.write('report', '');
    await eventually(() => expect(web.read('report')).toContain('ran'), patiently);
  },
  'a program sends events over HTTP': async () => {
    expect(await statusOfEvent(web, tokens.ci)).toBe(200);
    expect(await statusOfEvent(db)).toBe(200);
  },
  'a script sets a tag': async () => {
    const version = `${Date.now()}`;
    await db.run(`event -coalesce=false -- installed ${version}`);
    await eventually(async () => expect(await tagsOfWeb()).toMatchObject({ version }), patiently);
  },
  "monitoring sees a check's output and a script's label": async () => {
    await untilPageHas('/api/services/queue', tokens.monitoring, 'queue is stuck');
    await untilPageHas('/metrics', '', 'handler="set-version"');
  },
  'another member runs a check with `from`': async () => {
    outside.siteVisits = 0;
    await eventually(() => expect(outside.siteVisits).toBeGreaterThan(1), patiently);
  },
  "the dashboard shows another node's log": () =>
    untilPageHas('/api/nodes/db', tokens.monitoring, '[INFO]'),
  "a plugin runs whose `where` needs another plugin's tag": () =>
    eventually(async () => {
      db.write('backup', '');
      await db.run('event -coalesce=false -- backup');
      await eventually(() => expect(db.read('backup')).toBe('done'), { withinMs: 5_000 });
    }, patiently),
};

beforeAll(async () => {
  await once(outsideServer.listen(outsidePort, '127.0.0.1'), 'listening');
  web.write('etc/city.yaml', Buffer.from('tags: { city: Zürich }', 'latin1'));
  web.write('etc/rack.json', '{\n  # By the door.\n  "tags": { "rack": "b" }\n}');
  web.write('etc/zone.json', '{ "tags": { "zone": "west", }, }');
  web.write('etc/tier.json', 'tags:\n  tier: gold');
  web.write('etc/team.yaml', 'tags:\n  team: shop\u200b');
  web.write('etc/UNUSED.YAML', 'tags: { unused: "true" }');
  web.write(
    'etc/report.yaml',
    `handlers:
  - script: echo ran >> ${web.dir}/report
    cron: "* * ${easternHours} * * *"
    timezone: EST`,
  );
  web.write('queue', '');
  web.write(
    'etc/handlers.yaml',
    `handlers:
  - script: ${process.execPath} ${tserf.before} tags -set "version=$(cat)"
    name: set-version
    on: user:installed
  - use: "@tserf/handlers/uptime"
    with:
      checks:
        site: { http: "${outsideUrl}/site", from: 1, every: 2s }
        queue: { command: "test -e ${web.dir}/queue || ! echo queue is stuck", every: 1s }
  - use: "@tserf/handlers/notify"
    with:
      pagerduty: { key: test, server: "${outsideUrl}" }
      webhook: { url: "${outsideUrl}/chat" }
      group_wait: 1s`,
  );
  db.write(
    'elect.mjs',
    `import { defineHandler } from '@tserf/agent/plugin';
export default defineHandler({
  name: 'elect',
  async setup({ setTag }) {
    await setTag('primary', 'yes');
  },
});`,
  );
  db.write(
    'backup.mjs',
    `import { writeFile } from 'node:fs/promises';
import { defineHandler } from '@tserf/agent/plugin';
export default defineHandler({ name: 'backup', onUser: () => writeFile('${db.dir}/backup', 'done') });`,
  );
  db.write(
    'etc/handlers.yaml',
    `handlers:
  - { use: "@tserf/handlers/uptime", with: {} }
  - { use: ${db.dir}/elect.mjs }
  - { use: ${db.dir}/backup.mjs, on: "user:backup", where: { primary: "yes" } }
  - { script: cat >> ${db.dir}/burst, on: "user:burst" }`,
  );
  await Promise.all([web.start(old), db.start(old)]);
  await untilAlive([web, db]);
});

afterAll(async () => {
  await killAll();
  outsideServer.close();
  rmSync(dir, { recursive: true });
});

describe('with 0.1.0', () => {
  test('every file applies, except the one that ends in .YAML', async () => {
    expect(await tagsOfWeb()).toEqual({ ...tags, city: 'Z\ufffdrich', team: 'shop\u200b' });
  });

  test('a failing check opens an incident', async () => {
    await eventually(async () => expect(await web.run('status')).toContain('queue'), patiently);

    rmSync(join(web.dir, 'queue'));

    await eventually(() => {
      expect(outside.events).toMatchObject([{ event_action: 'trigger' }]);
    }, patiently);
  });

  test.for(Object.entries(features))('%s', ([, works]) => works());

  test('a burst is coalesced, and a query waits for its timeout', async () => {
    expect((await handledOfBurst()).length).toBeLessThan(5);
    expect(await durationOfQueryMs('-timeout=5s')).toBeGreaterThan(5_000);
  });
});

describe('before the upgrade', () => {
  const steps: [file: string, finding: string, step: () => void][] = [
    [
      'city.yaml',
      'not UTF-8',
      () => web.write('etc/city.yaml', readFileSync(join(etc, 'city.yaml'), 'latin1')),
    ],
    ['rack.json', 'JSON has no comments', () => rename('rack.json', 'rack.yaml')],
    ['zone.json', 'remove the comma', () => rename('zone.json', 'zone.yaml')],
    ['tier.json', 'must end in .yaml', () => rename('tier.json', 'tier.yaml')],
    ['team.yaml', 'invisible character', () => web.edit('etc/team.yaml', '\u200b', '')],
    ['report.yaml', 'is ambiguous', () => web.edit('etc/report.yaml', 'EST', 'America/New_York')],
  ];

  test('the new `config check` finds each problem, and passes after the steps', async () => {
    const findings = await check(1);

    for (const [file, finding, step] of steps) {
      expect(findings).toMatch(new RegExp(`${file}:\\d+:\\d+: .*${finding}`));
      step();
    }
    // So far, only a flag has said that the agents listen on loopback.
    expect(await check(1)).toContain('needs a gossip key');
    for (const node of [web, db]) node.write('etc/bind.yaml', 'bind: 127.0.0.1');

    await check(0);
  });

  test('0.1.0 accepts the configuration after the other steps', async () => {
    rename('UNUSED.YAML', '../UNUSED.YAML');
    const entries = [];
    for (const [name, permissions] of [
      ['ci', 'event:hello'],
      ['monitoring', 'read,monitor'],
    ] as const) {
      const line = `token new -format=json -permissions=${permissions} ${name}`;
      const { token, entry } = JSON.parse(await command(old, line));
      tokens[name] = token;
      entries.push(entry);
    }
    web.write('etc/tokens.json', JSON.stringify({ tokens: entries }));
    web.edit('etc/handlers.yaml', 'installed', 'installed\n    permissions: ["tags:version"]');
    db.write('etc/access.yaml', 'rpc_anonymous: all');
    db.write('etc/log.yaml', 'disable_log_sharing: false');
    db.edit('etc/handlers.yaml', 'with: {}', 'with: { remote_checks: true }');
    db.write('etc/primary.yaml', 'tags: { primary: "yes" }');

    for (const node of [web, db]) await command(old, `config check ${node.dir}/etc`);
  });
});

describe('with this version', () => {
  beforeAll(async () => {
    for (const node of [web, db]) await node.start(tserf);
    await untilAlive([web, db]);
  });

  test('the same files apply, and are read as they were meant', async () => {
    await eventually(async () => expect(await tagsOfWeb()).toMatchObject(tags), patiently);
    expect(await tagsOfWeb()).not.toHaveProperty('unused');
  });

  test.for(Object.entries(features))('%s', ([, works]) => works());

  test('the incident that 0.1.0 opened is resolved, and the message names the cluster', async () => {
    const key = outside.events[0]?.dedup_key;

    web.write('queue', '');

    await eventually(() => {
      expect(outside.events).toContainEqual(
        expect.objectContaining({ event_action: 'resolve', dedup_key: key }),
      );
      expect(outside.chat).toContainEqual({
        text: expect.stringMatching(/^\[production\] .*queue/),
      });
    }, patiently);
  });

  test('a script gets every event of a burst, until it has `coalesce`', async () => {
    expect(await handledOfBurst()).toEqual([...'12345']);

    db.edit('etc/handlers.yaml', '"user:burst"', '"user:burst", coalesce: true');
    await db.run('reload');

    expect((await handledOfBurst()).length).toBeLessThan(5);
    expect(await command(old, `config check ${db.dir}/etc`, 1)).toContain('coalesce');
  });

  test('a query waits for its timeout only with -early=false', async () => {
    expect(await durationOfQueryMs('-timeout=60s')).toBeLessThan(60_000);
    expect(await durationOfQueryMs('-timeout=5s -early=false')).toBeGreaterThan(5_000);
  });
});
