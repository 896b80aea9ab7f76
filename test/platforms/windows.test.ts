// @module-tag weekly
// @module-tag needs/windows
// Tests the packed packages with Node.js for Windows, either natively or under Wine.
// docs/internals/testing.md lists what Wine can't verify.
import { execFileSync } from 'node:child_process';
import { appendFileSync, readFileSync, statSync } from 'node:fs';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { Client } from '@tserf/client';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Agent, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { killAll } from '../harness/processes.ts';
import { generous, isWine, WindowsMachine, type WindowsProcess } from './windows-machine.ts';

const windows = new WindowsMachine();

beforeAll(async () => {
  await windows.start();
  windows.write('args.cjs', 'console.log(JSON.stringify(process.argv.slice(2)))');
});

afterAll(async () => {
  await killAll();
  await windows.stop();
});

interface Addresses {
  readonly bind: string;
  readonly rpc: string;
}

interface WindowsAgent extends Addresses {
  readonly process: WindowsProcess;
  /** The flag that points commands at this agent. */
  readonly at: string;
}

/** Under Wine, this process is not the agent's user, so by default it could only read. */
const openAccess = { rpc_anonymous: 'all' };

const freeAddress = async () => `127.0.0.1:${await freePort()}`;

async function startAgent(
  node: string,
  flags: readonly string[] = [],
  addresses?: Addresses,
): Promise<WindowsAgent> {
  const { bind, rpc } = addresses ?? { bind: await freeAddress(), rpc: await freeAddress() };
  const at = `-rpc-addr=${rpc}`;
  const own = [`-node=${node}`, `-bind=${bind}`, at, `-data-dir=${windows.path('data')}`];
  const process = windows.startTserf('agent', ...own, ...flags);
  await process.printed('Log data will now stream in');
  return { process, bind, rpc, at };
}

/** Calls `use` with an in-process client, because each Windows process takes a second to start. */
async function withClient<T>({ rpc }: WindowsAgent, use: (client: Client) => Promise<T>) {
  await using client = await Client.connect({ address: rpc });
  return await use(client);
}

async function untilStatus(observer: WindowsAgent, node: string, status: string): Promise<void> {
  await eventually(async () => {
    const members = await withClient(observer, (client) => client.members());
    expect(members.find(({ name }) => name === node)?.status).toBe(status);
  }, generous);
}

function ask(agent: WindowsAgent, query: string, payload?: string): Promise<string | undefined> {
  return withClient(agent, async (client) => {
    for await (const update of await client.query(query, payload, { timeoutMs: 60_000 }))
      if (update.type === 'response') return update.text.trim();
    return undefined;
  });
}

describe.concurrent('on Windows', () => {
  test('two agents join, one rejoins from a torn snapshot after a crash, and leaves', async () => {
    const snapshot = `-snapshot=${windows.path('bar.snapshot')}`;
    const [foo, bar] = await Promise.all([startAgent('foo'), startAgent('bar', [snapshot])]);

    // Split the flag at its first dot, as PowerShell does.
    const joined = await windows.tserf('join', ...foo.at.split(/(?=\.0\.0\.1)/), bar.bind);
    expect(joined).toMatchObject({ code: 0 });
    expect((await windows.tserf('members', foo.at)).stdout).toContain(`bar  ${bar.bind}  alive`);

    await eventually(() => expect(windows.read('bar.snapshot')).toContain('alive: foo'), generous);
    await bar.process.kill();
    await untilStatus(foo, 'bar', 'failed');
    // Make the snapshot long enough to be compacted, and leave its last line incomplete.
    appendFileSync(windows.hostPath('bar.snapshot'), `${'clock: 1\n'.repeat(20_000)}alive: to`);
    const fileId = () => statSync(windows.hostPath('bar.snapshot'), { bigint: true }).ino;
    const tornFile = fileId();
    const again = await startAgent('bar', [snapshot], bar);
    await untilStatus(foo, 'bar', 'alive');
    await eventually(
      () => expect(windows.read('bar.snapshot').length).toBeLessThan(9_000),
      generous,
    );
    expect(fileId(), 'it is replaced atomically, not overwritten').not.toBe(tornFile);

    expect(await windows.tserf('leave', bar.at)).toMatchObject({ code: 0 });
    expect(await again.process.exited).toBe(0);
    expect(again.process.stdout).not.toContain('Failed to update snapshot');
    await untilStatus(foo, 'bar', 'left');
    await foo.process.kill();
  });

  // Wine turns SIGINT into Ctrl-C. On Windows, Node.js can only kill another process.
  test.runIf(isWine)('Ctrl-C makes an agent leave', async () => {
    const { process } = await startAgent('interrupted');

    process.child.kill('SIGINT');

    expect(await process.exited).toBe(0);
    expect(process.stdout).toContain('Gracefully shutting down agent');
  });

  test('scripts get their quotes, arguments, input and variables, and are killed at their timeout', async () => {
    windows.write('my scripts/greet.cmd', '@echo %SERF_SELF_NAME% greets %~1\r\n');
    windows.write(
      'hang.cjs',
      `require('fs').writeFileSync('hang.pid', String(process.pid)); setTimeout(() => {}, 200_000)`,
    );
    const awkward = ['a b', 'say "hi"', '%OS%', 'x&y', 'C:\\dir\\', ''];
    const scripts = {
      quotes: `node "${windows.path('args.cjs')}" "a b" "x&y"`,
      batch: `"${windows.path('my scripts/greet.cmd')}" "you all"`,
      list: ['node', 'args.cjs', ...awkward],
      'batch-list': ['./my scripts/greet.cmd', 'you all'],
      input: 'node -e "process.stdin.pipe(process.stdout)"',
    };
    const handlers = Object.entries(scripts).map(([name, script]) => ({
      script,
      on: `query:${name}`,
    }));
    const hang = { name: 'hang', script: 'node hang.cjs', on: 'user:hang', timeout: '10s' };
    windows.write('scripts.json', { ...openAccess, handlers: [...handlers, hang] });
    const agent = await startAgent('scripts', ['-config-file=scripts.json']);
    await withClient(agent, (client) => client.event('hang'));

    expect(await ask(agent, 'quotes')).toBe('["a b","x&y"]');
    expect(await ask(agent, 'batch')).toBe('scripts greets you all');
    expect(await ask(agent, 'list')).toBe(JSON.stringify(awkward));
    expect(await ask(agent, 'batch-list')).toBe('scripts greets you all');
    expect(await ask(agent, 'input', 'the payload')).toBe('the payload');
    expect(agent.process.stdout).not.toContain('Cannot run script');

    await agent.process.printed('timed out');
    const probe = windows.node('-e', `process.kill(${windows.read('hang.pid')}, 0)`);
    expect((await probe.finished()).stderr).toContain('ESRCH');
    await agent.process.kill();
  });

  test('plugins load by absolute and relative paths, and tserf reload adds one', async () => {
    const plugin = (name: string) => `
      import { defineHandler } from '@tserf/agent/plugin';
      export default defineHandler({ name: '${name}', on: ['query:${name}'], onQuery: () => 'from ${name}' });`;
    for (const name of ['relative', 'absolute', 'added'])
      windows.write(`plugins/${name}.mjs`, plugin(name));
    const handlers = [
      { use: '.\\relative.mjs' },
      { use: windows.path('plugins/absolute.mjs'), thread: true },
    ];
    windows.write('plugins/agent.json', { ...openAccess, handlers });
    const agent = await startAgent('plugins', ['-config-dir=plugins']);

    windows.write('plugins/agent.json', {
      ...openAccess,
      handlers: [...handlers, { use: './added.mjs' }],
    });
    const reloaded = await windows.tserf('reload', agent.at);

    expect(reloaded).toMatchObject({ code: 0, stdout: expect.stringContaining('added.mjs') });
    for (const name of ['relative', 'absolute', 'added'])
      expect(await ask(agent, name)).toBe(`from ${name}`);
    await agent.process.kill();
  });

  test('after tserf init, only its user controls the agent, which runs signed commands', async () => {
    const key = windows.hostPath('id_ed25519');
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', 'ada', '-f', key]);
    const dir = `-config-dir=${windows.path('config')}`;
    const init = await windows.tserf('init', dir, '-bind=127.0.0.1', '-operator=id_ed25519.pub');
    expect(init.stdout, init.stderr).toContain(
      `tserf agent -config-dir="${windows.path('config')}"`,
    );
    expect(init.stderr).toContain('cannot update operators');
    windows.write('config/exec.yaml', 'handlers: [{ use: "@tserf/handlers/exec" }]');
    const agent = await startAgent('owned', [dir]);

    expect(await windows.tserf('tags', agent.at, '-set', 'role=web')).toMatchObject({ code: 0 });
    // Another user can't read the token in this user's profile.
    const stranger = await windows.node('--input-type=module', '-e', asStranger(agent)).finished();
    expect(stranger.stdout + stranger.stderr).toContain('Permission denied');

    // Wine has no ssh-keygen, so sign with the host's CLI.
    const { stdout: token } = await windows.tserf(
      'token',
      'temporary',
      '-permissions=all',
      agent.at,
    );
    const exec = (...command: readonly string[]) =>
      call(
        tserf,
        'exec',
        agent.at,
        `-rpc-auth=${token.trim()}`,
        `-identity=${key}`,
        '--',
        ...command,
      );
    const words = ['a b', 'say "hi"', "it's", '%OS%'];
    const [line, list, builtIn, unsafe] = await Promise.all([
      exec(`node "${windows.path('args.cjs')}" "a b" && exit 3`),
      exec('node', windows.path('args.cjs'), ...words),
      exec('echo', 'hello'),
      exec('type', '"&whoami'),
    ]);
    expect(line).toMatchObject({ code: 1, stdout: expect.stringContaining('["a b"]') });
    expect(line.stderr).toContain('exit status 3');
    expect(list).toMatchObject({ code: 0, stdout: expect.stringContaining(JSON.stringify(words)) });
    expect(builtIn).toMatchObject({ code: 0, stdout: expect.stringContaining('hello') });
    expect(unsafe.stderr).toContain('cmd.exe cannot pass an argument that contains a quote');

    // A token left behind by a crash must not lock the user out of the next agent.
    await agent.process.kill();
    const next = await startAgent('open', [], agent);
    expect(await windows.tserf('leave', next.at)).toMatchObject({ code: 0 });
  });

  test('uptime checks a command, notify sends a message, and the dashboard is served', async ({
    onTestFinished,
  }) => {
    let message = '';
    const chat = createServer(async (request, response) => {
      message += await text(request);
      response.end();
    });
    const chatPort = await freePort();
    chat.listen(chatPort, '127.0.0.1');
    onTestFinished(() => void chat.close());
    const checks = { shop: 'node -e "process.exit(0)"' };
    const http = await freeAddress();
    windows.write('monitor.json', {
      ...openAccess,
      http_addr: http,
      handlers: [
        { use: '@tserf/handlers/uptime', with: { checks } },
        {
          use: '@tserf/handlers/notify',
          with: { webhook: { url: `http://127.0.0.1:${chatPort}/` } },
        },
      ],
    });
    const agent = await startAgent('monitor', ['-config-file=monitor.json']);

    expect(await ask(agent, 'disk')).toMatch(/GiB used/);
    await eventually(async () => {
      expect((await call(tserf, 'uptime', agent.at)).stdout).toMatch(/shop +up/);
    }, generous);
    expect(await call(tserf, 'notify', 'test', agent.at)).toMatchObject({ code: 0 });
    expect(message).toContain('monitor');
    const page = await (await fetch(`http://${http}/`)).text();
    const [, script = ''] = /src="\.?\/?([^"]+)"/.exec(page) ?? [];
    const served = await fetch(`http://${http}/${script}`);
    expect(served.headers.get('content-type')).toContain('javascript');
    await agent.process.kill();
  });

  test('config check refuses what cannot work, unless the files are for another machine', async () => {
    const apps = { shop: { dir: '/srv/shop' } };
    windows.write('linux.json', {
      bind: '127.0.0.1',
      rpc_socket: 'rpc.sock',
      enable_syslog: true,
      handlers: [
        { use: '@tserf/handlers/deploy', with: { unsigned: true, apps } },
        { use: '@tserf/handlers/config-push', with: { unsigned: true } },
        { script: 'echo one\necho two', on: 'user' },
        { script: './deploy.cmd', on: 'user' },
      ],
    });

    const [here, elsewhere] = await Promise.all([
      windows.tserf('config', 'check', 'linux.json'),
      windows.tserf('config', 'check', '-elsewhere', 'linux.json'),
    ]);

    expect(here.stderr.trim().split('\n')).toEqual([
      expect.stringContaining("the plugin 'deploy' does not run on Windows"),
      expect.stringContaining("the plugin 'config-push' does not run on Windows"),
      expect.stringContaining('Windows has no syslog'),
      expect.stringContaining("'rpc_socket' is not available on Windows"),
      expect.stringContaining('a command must be a single line'),
      expect.stringContaining('cmd.exe needs backslashes (write: .\\deploy.cmd)'),
    ]);
    expect(here.code).toBe(1);
    expect(elsewhere).toEqual({ code: 0, stdout: 'linux.json: ok\n', stderr: '' });
  });

  // This test needs a Linux agent alongside the Windows one.
  test.runIf(isWine)('a release is deployed and a file is pushed to a Linux node', async () => {
    const target = windows.hostPath('../linux');
    const apps = { shop: { dir: `${target}/shop` } };
    windows.write('../linux/agent.json', {
      data_dir: `${target}/data`,
      rpc_auth: 'secret',
      handlers: [
        { use: '@tserf/handlers/deploy', with: { unsigned: true, apps } },
        {
          use: '@tserf/handlers/config-push',
          with: { unsigned: true, root: target, files: [{ path: '/motd' }] },
        },
      ],
    });
    windows.write('my release/index.html', 'hello');
    const linux = await Agent.start(tserf, { node: 'linux', flags: [`-config-dir=${target}`] });
    const at = [`-rpc-addr=${linux.rpc}`, '-rpc-auth=secret'];

    const [deployed, pushed] = await Promise.all([
      windows.tserf('deploy', 'shop', '1.0', windows.path('my release'), ...at),
      windows.tserf('push', 'my release\\index.html', '-path=/motd', ...at),
    ]);

    expect(deployed).toMatchObject({ code: 0 });
    expect(pushed).toMatchObject({ code: 0 });
    expect(readFileSync(`${target}/shop/current/index.html`, 'utf8')).toBe('hello');
    expect(readFileSync(`${target}/motd`, 'utf8')).toBe('hello');
  });
});

/** Returns a script that changes the agent's tags as a user with a different profile. */
function asStranger({ rpc }: Addresses): string {
  return `
    import os from 'node:os';
    os.userInfo = () => ({ homedir: 'C:/Users/stranger' });
    const { Client } = await import('@tserf/client');
    const client = await Client.connect({ address: '${rpc}' });
    await client.updateTags({ set: { role: 'db' } }).finally(() => client.close());`;
}
