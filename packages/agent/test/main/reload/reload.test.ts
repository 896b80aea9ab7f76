// @module-tag ci
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '@tserf/client';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { freePort } from '../../../../../test/harness/ports.js';
import type { AgentFlags } from '../../../src/main/config/flags.js';
import { eventually, local, RunningAgent, silentListener } from '../../running.js';

let dir: string;
let file: string;
let agent: RunningAgent;
let rpc: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'tserf-reload-'));
  file = join(dir, 'agent.yaml');
  rpc = `127.0.0.1:${await freePort()}`;
});
afterEach(async () => {
  agent.signal('SIGTERM');
  agent.signal('SIGTERM');
  await agent.exitCode;
  await rm(dir, { recursive: true });
});

async function start(text: string, flags: Partial<AgentFlags> = {}): Promise<void> {
  await writeFile(file, text);
  agent = new RunningAgent({ ...local('a'), 'rpc-addr': rpc, configPaths: [file], ...flags });
  await agent.until('Log data will now stream in');
}

/** Sends SIGHUP and resolves to the resulting output, without the log. */
async function reload(text: string): Promise<string> {
  await writeFile(file, text);
  return hangUp();
}

async function hangUp(): Promise<string> {
  const from = agent.stdout.length;
  agent.signal('SIGHUP');
  const said = () =>
    agent.stdout
      .slice(from)
      .split('\n')
      .filter((line) => !/^ {4}\d{4}\//.test(line))
      .join('\n');
  // The lines after the message are written together.
  await eventually(() => /\n {4}(Nothing|Restart|[a-z_]+:) /.test(said()), said);
  return said();
}

async function tags(): Promise<Readonly<Record<string, string>>> {
  await using client = await Client.connect({ address: rpc });
  return (await client.members())[0]?.tags ?? {};
}

const reloading = '==> Caught signal: hangup\n==> Reloading configuration...\n';

test('a new log level applies to the next record', async () => {
  await start('log_level: warn');
  expect(agent.stdout).not.toContain('[INFO]');

  expect(await reload('log_level: info')).toBe(`${reloading}    log_level: INFO (was WARN)\n`);

  await (await Client.connect({ address: rpc })).close();
  await agent.until('[INFO] agent.ipc: Accepted client');
});

test('a new leave_on_terminate applies to the next SIGTERM', async () => {
  await start('');

  await reload('leave_on_terminate: true');
  agent.signal('SIGTERM');

  expect(await agent.exitCode).toBe(0);
  expect(agent.stdout).toContain('Gracefully shutting down agent...');
});

test('tags from the file are updated, and tags set at runtime are kept', async () => {
  await start('tags: {role: web, zone: 1}', { tag: ['flag=x'] });
  await using client = await Client.connect({ address: rpc });
  await client.updateTags({ set: { run: 'time' } });

  expect(await reload('tags: {role: db, new: 1.10}')).toBe(
    `${reloading}    tags: role=db (was web)\n    tags: new=1.10\n    tags: zone removed\n`,
  );

  await eventually(async () => (await tags())['role'] === 'db');
  expect(await tags()).toEqual({ role: 'db', new: '1.10', flag: 'x', run: 'time' });
});

test('new handlers run starting with the next event', async () => {
  const old = join(dir, 'old');
  const both = join(dir, 'both');
  await start(`event_handlers: ["user=echo $SERF_USER_EVENT >>${old}"]`);
  await send('first');
  await eventually(async () => (await readIfThere(old)) === 'first\n');

  const said = await reload(
    `handlers: [{ name: new, script: 'echo $SERF_USER_EVENT >>${both}', on: user, where: { role: '' } }]`,
  );
  await send('second');

  expect(said).toContain('    event_handlers: user=echo $SERF_USER_EVENT >>');
  expect(said).toContain('    handlers: new added\n');
  await eventually(async () => (await readIfThere(both)) === 'second\n');
  expect(await readFile(old, 'utf8')).toBe('first\n');
  await using client = await Client.connect({ address: rpc });
  expect((await client.stats())['event_handlers']).toEqual({});
  await eventually(async () => (await client.handlers())[0]?.succeeded === 1);
});

async function send(name: string): Promise<void> {
  await using client = await Client.connect({ address: rpc });
  await client.event(name, undefined, { coalesce: false });
}

async function readIfThere(path: string): Promise<string> {
  return readFile(path, 'utf8').catch(() => '');
}

test('a tags file and its tags do not change', async () => {
  const tagsFile = join(dir, 'tags.json');
  await start(`tags_file: ${tagsFile}`);
  await using client = await Client.connect({ address: rpc });
  await client.updateTags({ set: { role: 'web' } });

  expect(await hangUp()).toBe(`${reloading}    Nothing has changed\n`);

  expect(await tags()).toEqual({ role: 'web' });
  expect(await readFile(tagsFile, 'utf8')).toBe('{\n  "role": "web"\n}');
});

test('a reload does not load changed code, and says so', async () => {
  await writeFile(join(dir, 'plugin.mjs'), 'export default { name: "a", onUser() {} };');
  await start('handlers: [{ use: ./plugin.mjs }]');

  const hint = '(changes to plugin code require a restart)';
  expect(await hangUp()).toBe(`${reloading}    Nothing has changed ${hint}\n`);
});

test('an invalid file changes nothing', async () => {
  await start('log_level: warn\ntags: {role: web}');

  expect(await reload('log_level: debug\ntags: {role: db}\nprofil: lan')).toBe(
    `${reloading}==> Error decoding '${file}': ${file}:3:1: 'profil' is not a known key, did you mean 'profile'?\n` +
      '==> Failed to reload configs\n    Nothing has changed\n',
  );
  await rm(file);
  expect(await hangUp()).toContain(`==> Error reading '${file}': open ${file}: no such file`);

  expect(await tags()).toEqual({ role: 'web' });
  expect(agent.stdout).toContain('[ERR] agent: Failed to reload configs: Error decoding');
  expect(agent.stdout).not.toContain('[INFO]');
});

test('an invalid log level does not prevent other changes', async () => {
  await start('log_level: warn');

  expect(await reload('log_level: loud\ntags: {a: b}')).toBe(
    `${reloading}==> Invalid log level: LOUD. Valid log levels are: [TRACE DEBUG INFO WARN ERR] in ${file}:1:1\n` +
      '    tags: a=b\n',
  );
});

test('settings that need a restart are listed on every reload', async () => {
  await start('profile: local');
  const said = `${reloading}    Restart required to apply: rpc_auth, start_join\n`;

  expect(await reload('rpc_auth: x\nstart_join: [127.0.0.1:1]')).toBe(said);
  expect(await hangUp()).toBe(said);
});

test('tags that are too long are refused, and the next reload tries again', async () => {
  await start('log_level: warn');
  await using client = await Client.connect({ address: rpc });
  await client.updateTags({ set: { run: 'x'.repeat(400) } });
  const text = `log_level: err\ntags: {a: ${'y'.repeat(200)}}`;

  expect(await reload(text)).toContain(
    '==> Failed to update tags: Encoded length of tags exceeds limit of 512 bytes\n    log_level: ERR (was WARN)\n',
  );

  await client.updateTags({ delete: ['run'] });
  expect(await hangUp()).toMatch(/hangup\n.*configuration\.\.\.\n {4}tags: a=y+\n$/);
  expect(Object.keys(await tags())).toEqual(['a']);
});

test('SIGHUP works while the agent joins', async () => {
  await using silent = await silentListener();
  await writeFile(file, 'log_level: warn');
  agent = new RunningAgent({
    ...local('a'),
    configPaths: [file],
    join: [`127.0.0.1:${silent.port}`],
  });
  await agent.until('Joining cluster...');

  expect(await reload('log_level: err')).toContain('log_level: ERR (was WARN)');
});

test('simultaneous signals are merged into a few reloads', async () => {
  await start('log_level: warn');

  for (let count = 0; count < 50; count++) agent.signal('SIGHUP');
  await hangUp();

  expect(agent.stdout.match(/Reloading/g)?.length).toBeLessThan(10);
});

async function reloadByClient(text: string) {
  await writeFile(file, text);
  await using client = await Client.connect({ address: rpc });
  return await client.reload();
}

test('a client that reloads learns what was applied, and what needs a restart', async () => {
  await start('tags: { role: web }');

  expect(await reloadByClient('tags: { role: db }\nrpc_auth: secret\nlog_level: loud')).toEqual({
    applied: ['tags: role=db (was web)'],
    needRestart: ['rpc_auth'],
    warnings: [],
    errors: [expect.stringContaining('Invalid log level')],
  });
  expect(await tags()).toEqual({ role: 'db' });
});

test('a client that reloads an invalid file gets the error, and nothing changes', async () => {
  await start('tags: { role: web }');

  expect(await reloadByClient('tags: { role: db }\nprofil: wan')).toMatchObject({
    applied: [],
    errors: [expect.stringContaining("did you mean 'profile'?")],
  });
  expect(await tags()).toEqual({ role: 'web' });
});

test('a plugin that does not start fails the reload that added it, and later reloads mention it', async () => {
  const setup = `() => { readFileSync(new URL('disk', import.meta.url)); return { stop() {} }; }`;
  await writeFile(
    join(dir, 'plugin.mjs'),
    `import { readFileSync } from 'node:fs'; export default { name: 'a', setup: ${setup} };`,
  );
  const withPlugin = 'handlers: [{ use: ./plugin.mjs }]';
  await start('{}');

  expect(await reloadByClient(withPlugin)).toMatchObject({
    errors: [expect.stringMatching(/^The plugin 'a' is not working: .*disk/)],
    warnings: [],
  });
  expect(await reloadByClient(withPlugin)).toMatchObject({
    errors: [],
    warnings: [expect.stringMatching(/^The plugin 'a' is still not working: .*disk/)],
  });

  await writeFile(join(dir, 'disk'), '');
  expect(await reloadByClient(withPlugin)).toMatchObject({ errors: [], warnings: [] });
});

test('a repeated reload applies the options that a plugin has failed to take', async () => {
  const reconfigure = `() => { readFileSync(new URL('disk', import.meta.url)); }`;
  await writeFile(
    join(dir, 'plugin.mjs'),
    `import { readFileSync } from 'node:fs'; export default { name: 'a', onUser() {}, reconfigure: ${reconfigure} };`,
  );
  const changed = 'handlers: [{ use: ./plugin.mjs, timeout: 1m }]';
  await start('handlers: [{ use: ./plugin.mjs }]');
  expect((await reloadByClient(changed)).errors).toEqual([expect.stringContaining('new options')]);
  expect((await reloadByClient(changed)).warnings).toEqual([
    expect.stringContaining('new options'),
  ]);

  await writeFile(join(dir, 'disk'), '');

  expect(await reloadByClient(changed)).toMatchObject({ errors: [], warnings: [] });
});

test('a client that loses permissions through its own reload gets the response, and is then disconnected', async () => {
  await start('');
  await using client = await Client.connect({ address: rpc });
  await writeFile(file, 'rpc_anonymous: read');

  expect((await client.reload()).applied).toEqual(['rpc_anonymous: read (was auto)']);
  await expect(client.members()).rejects.toMatchObject({ code: 'CLOSED' });
});

test('a reload reads a referenced file again, and changes nothing if it is gone', async () => {
  await writeFile(join(dir, 'role'), 'web\n');
  await start('tags: { role: "${file:role}" }');

  await writeFile(join(dir, 'role'), 'db\n');
  expect(await hangUp()).toContain('tags: role=db (was web)');

  await rm(join(dir, 'role'));
  expect(await reload('tags: { role: "${file:role}", zone: a }')).toMatch(
    /agent.yaml:1:15: \$\{file:role\} cannot be resolved.*Nothing has changed/s,
  );
});

test('a health address from the environment does not count as a change', async () => {
  vi.stubEnv('TSERF_HEALTH_ADDR', `127.0.0.1:${await freePort()}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  await start('');

  await hangUp();

  expect(await hangUp()).toBe(`${reloading}    Nothing has changed\n`);
});

test.each([false, true])(
  "a plugin's error names a reference instead of its value, with thread: %s",
  async (thread) => {
    await writeFile(join(dir, 'url'), 'hooks.example/hunter2');
    await writeFile(
      join(dir, 'plugin.mjs'),
      `export default {
        name: 'hook',
        options: { '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value }) } },
        async setup({ options }) { await fetch(options.url); },
      };`,
    );
    await start('');
    const entry = { use: './plugin.mjs', thread, with: { url: '${file:url}' } };
    await writeFile(file, JSON.stringify({ handlers: [entry] }));
    await using client = await Client.connect({ address: rpc });

    const { errors } = await client.reload();

    expect(errors).toEqual([expect.stringContaining('URL from ${file:url}')]);
    expect(agent.stdout).not.toContain('hunter2');
  },
  60_000,
);
