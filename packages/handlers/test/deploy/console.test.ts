// @module-tag ci
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestCluster, TestOperator } from '@tserf/agent/testing';
import { connectToAgent, rpcTarget } from '@tserf/command/experimental';
import { invokeCommand } from '@tserf/command/testing';
import { newTickets } from '@tserf/signing';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import type { AppConsole } from '../../src/deploy/app/console.js';
import { App } from '../../src/deploy/app/life-cycle.js';
import { command } from '../../src/deploy/console/commands/index.js';
import { encodeFrame, FrameReader } from '../../src/deploy/console/frames.js';
import { type ConsolePoll, consoleProtocol, pageBytes } from '../../src/deploy/console/protocol.js';
import deploy from '../../src/deploy/index.js';

const ada = new TestOperator('ada', { roles: ['run.*@tserf'] });
const ci = new TestOperator('ci', { roles: ['deploy.*@tserf', 'logs.*@tserf', 'run.site@tserf'] });
const soon = { timeout: 30_000 };
let cluster: TestCluster;

beforeAll(async () => {
  const apps = {
    shop: { image: 'registry.example/shop' },
    site: { dir: join(tmpdir(), `never-deployed-${process.pid}`) },
  };
  cluster = await TestCluster.start(deploy, {
    nodes: [
      { name: 'web', options: { apps } },
      { name: 'db', hasPlugin: false },
    ],
    operators: [ada, ci],
  });
}, 120_000);
afterAll(() => cluster.stop());
afterEach(() => void vi.restoreAllMocks());

const fakeCommand = (run: (io: AppConsole) => Promise<number>) =>
  vi.spyOn(App.prototype, 'runConsole').mockImplementation(run);

const untilStopped = ({ signal }: AppConsole) => once(signal, 'abort').then(() => 0);

async function connect() {
  const flags = { 'rpc-addr': undefined, 'rpc-auth': undefined, 'rpc-timeout': undefined };
  const client = await connectToAgent(rpcTarget(flags, cluster.node('web').env()));
  onTestFinished(() => client.close());
  return {
    close: () => client.close(),
    send: (poll: ConsolePoll, bytes?: Uint8Array) =>
      client.call(consoleProtocol.requests.run, poll, { bytes }),
  };
}

function firstPoll(signer = ada, node = 'web') {
  const { ticketKey, ticketFor } = newTickets();
  const fields = { action: 'run', resource: 'shop', node, commandLine: ['true'], ticketKey };
  const signedCommand = signer.sign(fields);
  return {
    app: 'shop',
    ticket: ticketFor('web'),
    signedCommand,
    offset: 0,
    action: 'read',
  } as const;
}

test('passes on input, output and the exit code, and audits the command', async () => {
  fakeCommand(async (io) => {
    for await (const chunk of io.stdin) await io.write('stdout', chunk);
    await io.write('stderr', Buffer.from(io.command.join('|')));
    return 3;
  });
  const text = Array.from({ length: 800_000 }, (_, index) => index).join();
  const options = { env: cluster.node('web').env(ada), input: Buffer.from(text) };

  const { code, stdout, stderr } = await invokeCommand(command, ['shop', '--', 'cat -u'], options);

  expect(stderr.split('\n').at(-1)).toBe('/bin/sh|-c|cat -u');
  expect(stdout === text).toBe(true);
  expect(code).toBe(3);
  expect(cluster.node('web').auditLog.slice(-2)).toMatchObject([
    { action: 'run', resource: 'shop', signer: 'ada', result: 'accepted' },
    { result: 'failed', reason: 'exit status 3', command: expect.stringContaining('cat -u') },
  ]);
});

test('asks for a terminal if the user has one, except with -no-tty', async () => {
  const started = fakeCommand(async () => 0);
  const env = { ...cluster.node('web').env(ada), TERM: 'vt220' };
  const size = { rows: 30, columns: 100 };

  await invokeCommand(command, ['shop', 'sh'], { env, size });
  await invokeCommand(command, ['-no-tty', 'shop', 'sh'], { env, size });
  await invokeCommand(command, ['shop', 'sh'], { env });

  expect(started.mock.calls.map(([io]) => io.terminal?.type)).toEqual([
    'vt220',
    undefined,
    undefined,
  ]);
});

test.each([
  ['db', 'shop', "db has no app 'shop'. Connect to a node that has it (web)"],
  ['web', 'shpo', "no node has an app 'shpo'"],
  ['web', 'shop', 'web: shop has no release on this node'],
  ['web', 'site', "site has the option 'dir', so it has no sandbox"],
])('on %s, explains on stderr why %s cannot run a command', async (node, app, message) => {
  const result = await invokeCommand(command, [app, 'true'], { env: cluster.node(node).env(ada) });

  expect(result).toEqual({ code: 255, stdout: '', stderr: expect.stringContaining(message) });
});

test('a flag without -- is attributed to the command, not the app', async () => {
  expect((await invokeCommand(command, ['shop', 'ls', '-la'])).stderr).toContain(
    'if -la is for ls,',
  );
});

test('the suggested address keeps the SSH user', async () => {
  const flags = { 'rpc-addr': undefined, 'rpc-auth': undefined, 'rpc-timeout': undefined };
  const { stderr } = await invokeCommand(command, ['shop', 'true'], {
    env: { TSERF_RPC_ADDR: 'ssh://ada@db' },
    connect: () => connectToAgent(rpcTarget(flags, cluster.node('db').env())),
  });

  expect(stderr).toContain('-rpc-addr=ssh://ada@web');
});

test('a command needs its own role, and a signature for its app, node and words', async () => {
  const started = fakeCommand(async () => 0);
  const { send } = await connect();
  const refusal = async (poll: ConsolePoll) => (await send(poll)).end?.reason;
  const poll = firstPoll();
  const changed = poll.signedCommand.replace('"true"', '"evil"');

  expect(await refusal(firstPoll(ci))).toMatch('does not have the role run.shop@tserf');
  expect(await refusal(firstPoll(ada, 'db'))).toMatch('for another node');
  expect(await refusal({ ...poll, app: 'site' })).toMatch('different action or resource');
  expect(await refusal({ ...poll, signedCommand: changed })).toMatch('does not match');
  expect(await refusal({ ...poll, ticket: firstPoll().ticket })).toMatch('did not send');
  expect(started).not.toHaveBeenCalled();
});

test('a command belongs to its connection, ends with it, and cannot be replayed', async () => {
  const started = fakeCommand(untilStopped);
  const owner = await connect();
  const thief = await connect();
  const poll = firstPoll();
  await owner.send(poll);
  const io = started.mock.lastCall?.[0];

  const { end } = await thief.send({ ...poll, action: 'stop' }, Buffer.from('evil'));
  expect(end?.reason).toMatch('no record of the command');
  expect([io?.stdin.readableLength, io?.signal.aborted]).toEqual([0, false]);

  await owner.close();
  await expect.poll(() => io?.signal.aborted, soon).toBe(true);
  await expect.poll(async () => (await thief.send(poll)).end?.result, soon).toBe('refused');
  expect(started).toHaveBeenCalledOnce();
});

test('a node bounds unread input, and the number of commands', async () => {
  fakeCommand(untilStopped);
  const { send } = await connect();
  const poll = firstPoll();

  expect(await send(poll, Buffer.alloc(pageBytes))).toEqual({ wantsInput: false });
  await expect(send(poll, Buffer.alloc(1))).rejects.toThrow('more input');

  for (let count = 1; count < 16; count += 1) await (await connect()).send(firstPoll());
  expect((await send(firstPoll())).end?.reason).toBe('16 commands are already running');
});

test('frames can be split anywhere', () => {
  const bytes = Buffer.concat([
    encodeFrame('stderr', Buffer.of(0, 255)),
    encodeFrame('exit', Buffer.of(7)),
  ]);
  const reader = new FrameReader();

  const parts = [...bytes].flatMap((byte) => [...reader.read(Uint8Array.of(byte))]);

  expect(parts.map(String)).toEqual(['stderr,0', 'stderr,255', 'exit,7']);
});
