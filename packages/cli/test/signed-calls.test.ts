import { defineHandler, defineProtocol, z } from '@tserf/agent/plugin';
import { TestCluster, TestOperator } from '@tserf/agent/testing';
import {
  askTargets,
  callSigned,
  defineAgentCommand,
  signerFlags,
  summarizeTargets,
  toFlag,
  toJson,
} from '@tserf/command';
import { fakeAgent, fakeMember, invokeCommand } from '@tserf/command/testing';
import { afterAll, beforeAll, expect, test } from 'vitest';

const input = z.object({ volume: z.string().min(2) });
const output = z.object({ signedBy: z.string() });
const signed = { action: 'backup', resource: ({ volume }: z.output<typeof input>) => volume };
const protocol = defineProtocol({
  plugin: 'backup',
  requests: { run: { permission: 'plugin', input, output, signed } },
  queries: {
    run: { permission: 'plugin', input, output, signed },
    peek: { permission: 'read', input, output },
  },
});

const run = (_: unknown, { signer = '' }: { signer: string | undefined }) => ({ signedBy: signer });
const plugin = defineHandler({
  name: 'backup',
  protocol,
  setup: () => ({ requests: { run }, queries: { run, peek: run } }),
});

const text = {
  usage: 'backup [options] volume',
  description: 'Backs up.',
  examples: [],
  failure: 'Error',
};
const queryCommand = (query: keyof typeof protocol.queries) =>
  defineAgentCommand({
    ...text,
    flags: { ...toFlag, ...signerFlags },
    async run(context, client) {
      const results = await askTargets(context, client, protocol.queries[query], {
        volume: context.args[0] ?? '',
      });
      return summarizeTargets(results, ({ signedBy }) => `by ${signedBy}`);
    },
  });

const ada = new TestOperator('ada', { roles: ['backup.db@tserf'] });
let cluster: TestCluster;
let env: Record<string, string>;
beforeAll(async () => {
  const nodes = [
    { name: 'a.1', tags: { role: 'db' } },
    { name: 'b', tags: { role: 'db' } },
    { name: 'c', hasPlugin: false },
  ];
  cluster = await TestCluster.start(plugin, { nodes, operators: [ada] });
  env = cluster.node('a.1').env(ada);
});
afterAll(() => cluster.stop());

test('a query is signed for the targets, and succeeds if all of them do', async () => {
  expect(await invokeCommand(queryCommand('run'), ['-to=role=db', 'db'], { env })).toMatchObject({
    code: 0,
    stdout: 'a.1: by ada\nb: by ada\n',
    stderr: expect.stringContaining('Succeeded on 2 of 2 nodes'),
  });
});

test('a target without the plugin makes the command fail', async () => {
  const { code, stdout } = await invokeCommand(queryCommand('run'), ['-format=json', 'db'], {
    env,
  });

  expect(code).toBe(1);
  expect(JSON.parse(stdout)).toMatchObject([
    { node: 'a.1', status: 'ok', output: { signedBy: 'ada' } },
    { node: 'b', status: 'ok' },
    { node: 'c', status: 'error', code: 'NO_PLUGIN' },
  ]);
});

test('invalid input is reported before anything is signed', async () => {
  const { code, stdout, stderr } = await invokeCommand(queryCommand('run'), ['x'], { env });

  expect(code).toBe(1);
  expect(stdout + stderr).toMatch(/^Error: invalid input: volume: /);
});

test('targets that are down or silent are listed, however many targets there are', async () => {
  const names = Array.from({ length: 250 }, (_, index) => `web-${index}`);
  const members = [...names, 'silent'].map((name) => fakeMember({ name }));
  const agent = fakeAgent({
    members: [...members, fakeMember({ name: 'down', status: 'failed' })],
    ask: () => Object.fromEntries(names.map((name) => [name, { signedBy: '' }])),
  });

  const { code, stdout, stderr } = await invokeCommand(queryCommand('peek'), ['db'], agent);

  expect(code).toBe(1);
  expect(stdout).toMatch(/^down: error: the node is down\nsilent: error: no reply/);
  expect(stderr).toBe('Succeeded on 250 of 252 nodes\n');
});

test('a request is signed for the connected agent only', async () => {
  const command = defineAgentCommand({
    ...text,
    flags: signerFlags,
    async run(context, client) {
      const { signedBy } = await callSigned(context, client, protocol.requests.run, {
        volume: 'db',
      });
      return { text: signedBy, json: null };
    },
  });

  expect(await invokeCommand(command, ['db'], { env })).toMatchObject({ code: 0, stdout: 'ada\n' });
  expect(JSON.stringify(cluster.node('a.1').auditLog.at(-1))).toMatch(/name\\":\\"a\\+\.1/);
});

test("the JSON preserves the output's keys, because they may be data", () => {
  const output = { myShop: true, my_shop: false, 'EU-West': { isOn: true } };

  const { json } = summarizeTargets([okReply(output)]);

  expect(json).toEqual([{ node: 'a', status: 'ok', output }]);
});

test('a command can choose the JSON of an output', () => {
  const { json } = summarizeTargets([okReply({ sizeBytes: 1 })], () => 'ok', toJson);

  expect(json).toEqual([{ node: 'a', status: 'ok', output: { size_bytes: 1 } }]);
});

test('each line of a description starts with its node, so that no node can impersonate another', () => {
  const { text } = summarizeTargets([okReply('one\nb: \x1btwo\n')], (output) => output);

  expect(text).toBe('a: one\na: b: \\x1btwo');
});

test('a command without a -to flag gets an error that says so', async () => {
  const command = defineAgentCommand({
    ...text,
    async run(context, client) {
      await askTargets(context as never, client, protocol.queries.peek, { volume: 'db' });
      return 0;
    },
  });

  await expect(invokeCommand(command, ['db'], { env })).rejects.toThrow('...toFlag');
});

function okReply<Output>(output: Output) {
  return { from: 'a', status: 'ok', output, bytes: Buffer.alloc(0) } as const;
}
