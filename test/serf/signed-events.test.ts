// @module-tag ci
// @module-tag needs/serf
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { payloadHash, wrapPayload } from '@tserf/signing';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { Agent, call, serfUnderTest, tserf } from '../harness/agents.ts';
import { killAll } from '../harness/processes.ts';

const dir = mkdtempSync(join(tmpdir(), 'tserf-signed-'));
const ada = TestKey.make(dir, 'ada');
const rsa = TestKey.make(dir, 'rsa', '-t rsa -b 3072');
const authority = TestKey.make(dir, 'authority');
const bob = authority.certify(TestKey.make(dir, 'bob'), '-n bob@example.com -V +8h');
const config = join(dir, 'agent.json');
const startWeb = () => Agent.start(tserf, { node: 'web', flags: [`-config-file=${config}`] });
let web: Agent;
let old: Agent;

beforeAll(async () => {
  const operators = join(dir, 'operators');
  const lines = [
    `ada namespaces="query.hello@tserf,event.hello@tserf" ${ada.line}`,
    `rsa namespaces="*@tserf" ${rsa.line}`,
    `*@example.com cert-authority,namespaces="*@tserf" ${authority.line}`,
  ];
  writeFileSync(operators, lines.join('\n'));
  const script = 'echo "$TSERF_SIGNER says $(cat)"';
  const handlers = [{ name: 'greet', script, on: ['user', 'query'], signed: true }];
  const settings = { operators, trust_domain: 'test', data_dir: dir, handlers };
  writeFileSync(config, JSON.stringify(settings));
  [web, old] = await Promise.all([startWeb(), Agent.start(serfUnderTest(), { node: 'old' })]);
  await old.join(web);
});

afterAll(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

async function ask(through: Agent, ...args: readonly string[]): Promise<string> {
  const wait = through.line === tserf ? ['-early', '-timeout=30s'] : ['-timeout=5s'];
  const to = '-to=name=web';
  return (await call(tserf, 'query', `-rpc-addr=${through.rpc}`, to, ...wait, ...args)).stdout;
}

test('Serf forwards a query that is signed with a certificate', async () => {
  const answers = await ask(old, `-identity=${bob.path}`, '-trust-domain=test', 'hello', 'hi');

  expect(answers).toContain("Response from 'web': bob@example.com says hi");
});

test('the signature of an RSA key, which is too large for gossip, reaches the nodes', async () => {
  const laptop = await Agent.start(tserf, { node: 'laptop' });
  await laptop.join(web);

  const answers = await ask(laptop, `-identity=${rsa.path}`, '-trust-domain=test', 'hello', 'hi');

  expect(answers).toContain('rsa says hi');
});

test('an event must be signed by someone with the role, and each one is recorded', async () => {
  const send = (...args: readonly string[]) =>
    call(tserf, 'event', `-rpc-addr=${web.rpc}`, '-wait', '-to=name=web', ...args);

  expect(await send(`-identity=${ada.path}`, 'hello')).toMatchObject({ code: 0 });
  expect((await send('hello')).stdout).toContain('the command is not signed (send it with -sign)');
  expect(await send(`-identity=${ada.path}`, 'reboot')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('ada does not have the role event.reboot@tserf'),
  });

  const lines = readFileSync(join(dir, 'web', 'audit.jsonl'), 'utf8')
    .trim()
    .split('\n');
  const events = lines.map((line) => JSON.parse(line)).filter(({ action }) => action === 'event');
  expect(events.map(({ signer, resource, result }) => `${signer} ${resource} ${result}`)).toEqual([
    'ada hello accepted',
    'ada hello succeeded',
    'undefined hello refused',
    'ada reboot refused',
  ]);
});

test('a recorded query is rejected with a different payload, and when replayed after a crash', async () => {
  const sha256 = payloadHash(Buffer.from('hi'));
  const order = ada.sign({ action: 'query', resource: 'hello', sha256 });
  const replay = (payload: string) => {
    writeFileSync(join(dir, 'recorded'), wrapPayload(order, Buffer.from(payload)));
    return ask(web, `-payload-file=${join(dir, 'recorded')}`, 'hello');
  };

  expect(await replay('ho')).toContain('refused: the payload does not match the signature');
  expect(await replay('hi')).toContain('ada says hi');
  await web.kill();
  web = await startWeb();
  expect(await replay('hi')).toContain('refused: the command has already been used');
});
