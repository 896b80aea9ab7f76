// @module-tag nightly
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Agent, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { killAll } from '../harness/processes.ts';

const patiently = { withinMs: 60_000 };
const truncated = '{"version":';

test('a node whose state files are all truncated keeps them, says so, and can be repaired', {
  timeout: 400_000,
}, async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-state-'));
  onTestFinished(async () => {
    await killAll();
    rmSync(dir, { recursive: true });
  });
  const data = join(dir, 'data');
  const release = join(dir, 'release');
  const starts = join(dir, 'starts');
  const config = join(dir, 'agent.json');
  mkdirSync(release);
  writeFileSync(join(release, 'file'), 'text');
  const shop = {
    dir: join(dir, 'shop'),
    migrate: 'true',
    after: `echo started >> ${starts}`,
    health: 'true',
    healthy_for: '1ms',
  };
  const handlers = [
    { use: '@tserf/handlers/deploy', with: { unsigned: true, apps: { shop } } },
    {
      use: '@tserf/handlers/config-push',
      with: { unsigned: true, root: dir, files: [{ path: '/motd' }] },
    },
  ];
  writeFileSync(config, JSON.stringify({ data_dir: data, handlers }));
  const start = () => Agent.start(tserf, { node: 'web-1', flags: [`-config-file=${config}`] });
  let agent = await start();
  async function restartAfter(change: () => void): Promise<void> {
    agent.process.signal('SIGINT');
    await agent.process.exited;
    change();
    agent = await start();
  }
  async function run(...args: string[]): Promise<string> {
    const { stdout, stderr, code } = await call(tserf, ...args, `-rpc-addr=${agent.rpc}`);
    return `${stdout}${stderr}exit ${code}`;
  }
  const push = () => run('push', join(release, 'file'), '-path=/motd');
  const filesWith = (isMatch: (text: string) => boolean) =>
    readdirSync(dir, { recursive: true, withFileTypes: true })
      .flatMap((entry) => (entry.isFile() ? join(entry.parentPath, entry.name) : []))
      .filter((path) => !path.endsWith('.new') && isMatch(readFileSync(path, 'utf8')));
  expect(await run('deploy', 'shop', '1', release)).toMatch(/exit 0$/);
  expect(await push()).toMatch(/exit 0$/);

  let damaged: string[] = [];
  await restartAfter(() => {
    damaged = filesWith((text) => /^\{"version":\d+,"tserf":/.test(text));
    for (const path of damaged) truncateSync(path, truncated.length);
  });

  expect(damaged.length).toBeGreaterThan(12);
  await eventually(async () => {
    const status = await run('status');
    expect(status).toMatch(/shop .*1\/1 serving/);
    expect(status).toMatch(/web-1: state-file\S* cannot read \S+specs\.json: .*move the file away/);
    expect(status).toMatch(/web-1: state-file\S* cannot read \S+\.node-records/);
  }, patiently);
  for (const args of [
    ['deploy', 'status'],
    ['deploy', 'shop', '2', release],
    ['secret', 'list', 'shop'],
    ['push', 'status'],
  ])
    expect(await run(...args)).toMatch(/cannot read \S+specs\.json.*exit 1$/s);
  expect(readFileSync(starts, 'utf8')).toBe('started\n');
  expect(existsSync(join(shop.dir, 'current/file'))).toBe(true);

  await restartAfter(() => {
    const kept = filesWith((text) => text === truncated);
    expect(kept).toHaveLength(damaged.length);
    for (const path of kept) if (damaged.includes(path)) renameSync(path, `${path}.unreadable`);
  });

  expect(await run('deploy', 'shop', '2', release)).toMatch(/exit 0$/);
  expect(await push()).toMatch(/exit 0$/);
  expect(await run('status')).not.toContain('state-file');
});
