// @module-tag ci
import { generateKeyPairSync, sign } from 'node:crypto';
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '@tserf/client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { protocol } from '../../packages/handlers/src/exec/protocol.ts';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { Agent, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { killAll, Running } from '../harness/processes.ts';

/*
 * `tserf operators`, `tserf exec` and `tserf history -verify`, through an agent that has neither
 * operators nor plugins.
 */

const dir = mkdtempSync(join(tmpdir(), 'tserf-operators-'));
const ada = TestKey.make(dir, 'ada');
const bob = TestKey.make(dir, 'bob');
const authority = TestKey.make(dir, 'authority');
const operators = join(dir, 'operators');
const auditOf = (node: string) => join(dir, node, 'audit.jsonl');
const lastRecord = (node: string) => readFileSync(auditOf(node), 'utf8').split('\n').at(-2);
let laptop: Agent;
let nodes: Agent[];

function start(node: string, role: string, more = {}, options = {}): Promise<Agent> {
  const file = join(dir, `${node}.json`);
  const handlers = [{ use: '@tserf/handlers/exec', with: options }];
  writeFileSync(
    file,
    JSON.stringify({ operators, trust_domain: 'test', data_dir: dir, handlers, ...more }),
  );
  return Agent.start(tserf, { node, tags: { role }, flags: [`-config-file=${file}`] });
}

beforeAll(async () => {
  const lines = [
    `ada namespaces="*@tserf,event.x" ${ada.line}`,
    `bob namespaces="deploy.*@tserf" ${bob.line}`,
    `carol cert-authority,namespaces="*@tserf" ${authority.line}`,
  ];
  writeFileSync(operators, lines.join('\n'));
  const limits = { allow: ['sleep *'], command_timeout: '1s' };
  [laptop, ...nodes] = await Promise.all([
    Agent.start(tserf, { node: 'laptop' }),
    start('a', 'web', { signatures: 'log' }),
    start('b', 'web'),
    start('db', 'db', { revoked_keys: `${bob.path}.pub` }, limits),
  ]);
  await laptop.join(...nodes);
});

afterAll(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

const command = (name: string, ...args: string[]) =>
  call(tserf, name, `-rpc-addr=${laptop.rpc}`, ...args);
const signer = [`-identity=${ada.path}`, '-trust-domain=test'];
const exec = (...args: string[]) => command('exec', ...signer, ...args);
const spawnExec = (...args: string[]) =>
  new Running(tserf.command, [
    ...tserf.before,
    'exec',
    `-rpc-addr=${laptop.rpc}`,
    ...signer,
    ...args,
  ]);

test("operators shows each operator's permissions, and where the nodes differ", async () => {
  const [text, json] = await Promise.all([
    command('operators'),
    command('operators', '-format=json'),
  ]);

  expect(text.stdout).toMatch(
    /^bob +deploy\.\*@tserf +SHA256:\S+ +a, b\n(.*\n)?bob +none: revoked .* db$/m,
  );
  expect(JSON.parse(json.stdout)).toMatchObject({
    trust_domains: [{ name: 'test', nodes: ['a', 'b', 'db'] }],
    differences: ['operators', 'revoked', 'signatures'],
    without: ['laptop'],
  });
});

test('agent startup, config check and operators warn about a role that never matches', async () => {
  const warning = 'line 1: the role "event.x" of ada never matches';

  expect(nodes[0]?.process.stdout).toContain(warning);
  expect((await call(tserf, 'config', 'check', join(dir, 'a.json'))).stderr).toContain(warning);
  expect((await command('operators')).stdout).toContain(`all except laptop: ${warning}`);
});

test('-identity uses the certificate next to a key, unless the key itself has the role', async () => {
  const carol = TestKey.make(dir, 'carol');
  for (const key of [carol, ada]) authority.certify(key, '-n carol');
  const signerOf = async ({ path }: TestKey) => {
    const args = [`-rpc-addr=${nodes[0]?.rpc}`, `-identity=${path}`, '-to=name=a'];
    return (await call(tserf, 'exec', ...args, 'echo $TSERF_SIGNER')).stdout;
  };

  const signers = [await signerOf(carol), await signerOf(ada)];
  rmSync(`${ada.path}-cert.pub`);

  expect(signers).toEqual(['a | carol\n', 'a | ada\n']);
});

test('arguments arrive unchanged, and the result is recorded', async () => {
  const result = await exec('-to=name=a', '--', 'printf', '%s,', '-v', '-h', "it's $HOME");

  expect(result).toMatchObject({ code: 0, stdout: "a | -v,-h,it's $HOME,\n" });
  expect(lastRecord('a')).toMatch(/"signer":"ada".*"result":"succeeded"/);
});

test('each node that fails or refuses is listed with its reason', async () => {
  const { code, stderr } = await exec('test $SERF_SELF_NAME = a || exit 3');

  expect(code).toBe(1);
  expect(stderr.trim().split('\n').slice(1)).toEqual([
    'b: failed: exit status 3',
    `db: refused: the command is not in the 'allow' option: ["sleep *"]`,
    'laptop: refused: the plugin @tserf/handlers/exec is not running there',
    'Succeeded on 1 of 4 nodes',
  ]);
});

test('the role is required even with "signatures: log"', async () => {
  const { stderr } = await exec(`-identity=${bob.path}`, '-to=role=web', 'id');

  expect(stderr).toContain('a, b: refused: bob does not have the role exec@tserf');
});

test('the shorter timeout applies', async () => {
  const { stderr } = await exec('-timeout=2s', '-to=name=a|db', 'sleep 100');

  expect(stderr).toContain('a: failed: timed out after 2s\ndb: failed: timed out after 1s');
});

test('a command waits for a slow reader, and no output is lost', async () => {
  const running = spawnExec('-to=name=a', '-format=json', 'seq -f €%.0f 400000');
  await running.printed(/€/);
  running.child.stdout?.pause();
  await new Promise((resolve) => setTimeout(resolve, 4_000));
  expect(lastRecord('a')).toContain('"accepted"');
  running.child.stdout?.resume();

  expect(await running.exited).toBe(0);
  const parts = running.stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line).output);
  const lines = parts.join('').trim().split('\n');
  expect(lines.filter((line, at) => line === `€${at + 1}`).length).toBe(400_000);
});

test.each([
  ['SIGINT', 130, 'interrupted'],
  ['SIGKILL', 137, 'the CLI has disconnected'],
] as const)(
  'sending %s to the CLI stops the command on all nodes',
  async (signal, code, reason) => {
    const running = spawnExec('-to=role=web', 'trap "" TERM; echo $$; sleep 100');
    const pids = [await running.printed(/a \| (\d+)/), await running.printed(/b \| (\d+)/)];

    running.signal(signal);

    expect(await running.exited).toBe(code);
    for (const node of ['a', 'b'])
      await eventually(() => expect(lastRecord(node)).toContain(reason), { withinMs: 40_000 });
    for (const [, pid] of pids) expect(() => process.kill(Number(pid), 0)).toThrow('ESRCH');
  },
);

test('a target cannot use what it knows to start or read the command on another node', async () => {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const ticketKey = publicKey.export({ format: 'jwk' }).x;
  const order = ada.sign(
    { action: 'exec', resource: '', commandLine: 'printf secret', ticketKey },
    'exec@tserf',
  );
  const askA = async (owner: string, fields: object) => {
    const ticket = sign(null, Buffer.from(owner), privateKey).toString('base64url');
    await using client = await Client.connect({ address: laptop.rpc });
    const poll = { ticket, offset: 0, action: 'read', ...fields } as const;
    const options = { nodes: ['a'], timeoutMs: 30_000 };
    for await (const reply of client.ask(protocol.queries.poll, poll, options))
      if (reply.status === 'ok') return `${Buffer.from(reply.bytes)} ${reply.output.end?.reason}`;
    return 'no reply';
  };

  expect(await askA('b', { signedCommand: order })).toContain(
    'did not send the command to this node',
  );
  await eventually(
    async () => expect(await askA('a', { signedCommand: order })).toContain('secret'),
    {
      withinMs: 30_000,
    },
  );
  expect(await askA('b', { signedCommand: order })).toContain(
    'did not send the command to this node',
  );
  expect(await askA('b', {})).toContain('has no record of the command');
});

test('history -verify accepts the log of an agent, and finds a changed record', async () => {
  const verify = () => call(tserf, 'history', '-verify', `-operators=${operators}`, auditOf('b'));
  await exec('-to=name=b', `echo ${'long'.repeat(1_000)}`);
  expect(await verify()).toMatchObject({ code: 0, stdout: expect.stringMatching(/jsonl +[1-9]/) });

  appendFileSync(auditOf('b'), `${lastRecord('b')?.replace('"ada"', '"bob"')}\n`);

  expect(await verify()).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/jsonl:\d+: the signer is 'bob'/),
  });
});

test('an unresponsive node makes every command fail', async () => {
  await nodes[1]?.kill();

  const results = await Promise.all([exec('-to=role=web', 'true'), command('operators')]);

  for (const { code, stdout, stderr } of results) {
    expect(stdout + stderr).toMatch(
      /b: (failed: )?(no response|stopped responding|the node is down)/,
    );
    expect(code).toBe(1);
  }
});
