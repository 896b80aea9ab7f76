import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { run } from '../support/terminal.js';

let dir: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'tserf-config-'));
});
afterEach(() => rm(dir, { recursive: true }));

async function write(name: string, text: string): Promise<string> {
  await writeFile(join(dir, name), text);
  return join(dir, name);
}

describe('config check', () => {
  test('lists the valid files', async () => {
    const one = await write('1.yaml', 'bind: 127.0.0.1');
    const two = await write('2.json', '{}');

    expect(await run(['config', 'check', one, two])).toEqual({
      code: 0,
      stdout: `${one}: ok\n${two}: ok\n`,
      stderr: '',
    });
  });

  test('prints errors on stderr', async () => {
    const good = await write('1.yaml', 'retry_interval: 10ms');
    const bad = await write('2.yaml', 'bind: 5');

    expect(await run(['config', 'check', good, bad])).toEqual({
      code: 1,
      stdout: `${good}: ok\n`,
      stderr:
        `${good}: Warning: 'RetryInterval' is too low. Setting to 1s\n` +
        `${bad}:1:7: 'bind' must be a string, got the number 5\n`,
    });
  });

  test('skips a temporary copy, unless -with substitutes it for its target', async () => {
    const first = await write('1.yaml', 'bind: 127.0.0.1');
    const target = await write('2.yaml', 'bind: 5');
    const last = await write('3.yaml', '{}');
    const draft = await write('.tmp-0123abcd.2.yaml', 'node_name: web');

    expect((await run(['config', 'check', dir])).stdout).toBe(`${first}: ok\n${last}: ok\n`);
    expect(await run(['config', 'check', '-with', draft, dir])).toEqual({
      code: 0,
      stdout: `${first}: ok\n${draft}: ok\n${last}: ok\n`,
      stderr: '',
    });
    expect((await run(['config', 'check', '-with', target, first])).code).toBe(1);
  });

  test('accepts a directory without configuration files', async () => {
    expect(await run(['config', 'check', dir])).toEqual({
      code: 0,
      stdout: `${dir}: no configuration files\n`,
      stderr: '',
    });
  });
});

test('config check -elsewhere does not check this host', async () => {
  const file = await write('1.yaml', 'interface: nope0');

  expect((await run(['config', 'check', file])).code).toBe(1);
  expect((await run(['config', 'check', '-elsewhere', file])).code).toBe(0);
});

test('config check -elsewhere exits with 2 when it could not check the options of a plugin', async () => {
  const file = await write('1.yaml', 'handlers: [{ use: tserf-pager, with: { drian: 3s } }]');

  expect(await run(['config', 'check', '-elsewhere', file])).toEqual({
    code: 2,
    stdout: `${file}: only partly checked\n`,
    stderr: expect.stringMatching(/:1:14: .* is not installed .*; its options were not checked\n$/),
  });
});

test('config check says how many references it has not checked, and with -strict it fails', async () => {
  const file = await write('1.yaml', `rpc_auth: \${env:TSERF_TEST_UNSET}`);

  expect(await run(['config', 'check', file])).toMatchObject({
    code: 0,
    stdout: `${file}: ok (1 reference not checked)\n`,
  });
  expect(await run(['config', 'check', '-strict', file])).toEqual({
    code: 1,
    stdout: '',
    stderr: expect.stringContaining('cannot be resolved: the variable is not set'),
  });
});

describe('config show', () => {
  test("accepts the agent's flags, followed by files", async () => {
    const file = await write('a.yaml', 'bind: 127.0.0.1\nrpc_auth: hush');

    const shown = await run(['config', 'show', '-tag', 'role=web', '-profile=wan', file]);

    expect(shown).toMatchObject({ code: 0, stderr: '' });
    expect(shown.stdout).toContain('tags:\n  role: web # -tag\n');
    expect(shown.stdout).toContain(`bind: 127.0.0.1:7946 # ${file}:1:1\n`);
    expect(shown.stdout).toContain('profile: wan # -profile\n');
    expect(shown.stdout).not.toContain('hush');
  });

  test('prints JSON, with secrets if -show-secrets is set', async () => {
    const { stdout } = await run([
      'config',
      'show',
      '-format=json',
      '-show-secrets',
      '-rpc-auth=hush',
    ]);

    expect(JSON.parse(stdout)).toMatchObject({
      settings: { rpc_auth: 'hush' },
      origins: { rpc_auth: '-rpc-auth' },
    });
  });

  test('keeps warnings out of the output', async () => {
    const { code, stderr } = await run(['config', 'show', '-role=web']);

    expect({ code, stderr }).toEqual({
      code: 0,
      stderr: "Deprecation warning: 'Role' has been replaced with 'Tags'\n",
    });
  });

  test.each([
    [['-profile=x'], 'Unknown profile: x (choose lan, wan or local)\n'],
    [
      ['/nonexistent'],
      "Error reading '/nonexistent': open /nonexistent: no such file or directory\n",
    ],
  ])('%j is refused on stderr', async (args, stderr) => {
    expect(await run(['config', 'show', ...args])).toEqual({ code: 1, stdout: '', stderr });
  });

  test('reports every error in a file', async () => {
    const file = await write('a.yaml', 'bind: 5\nprofil: lan');

    expect(await run(['config', 'show', file])).toEqual({
      code: 1,
      stdout: '',
      stderr:
        `${file}:1:7: 'bind' must be a string, got the number 5\n` +
        `${file}:2:1: 'profil' is not a known key, did you mean 'profile'?\n`,
    });
  });
});

test('config schema prints the schema for editors', async () => {
  const { code, stdout } = await run(['config', 'schema']);

  expect(code).toBe(0);
  expect(JSON.parse(stdout)).toMatchObject({
    $schema: 'http://json-schema.org/draft-07/schema#',
    properties: { node_name: {}, handlers: {} },
    additionalProperties: false,
  });
});
