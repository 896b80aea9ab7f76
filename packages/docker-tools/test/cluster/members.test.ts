import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { expectedNodes, programOf, viewOf, waitForLeave } from '../../src/cluster/members.js';
import type { Engine } from '../../src/engine/engine.js';

test.each([
  [['serf', 'agent', '-node=agent'], ['serf']],
  [['tini', '--', 'tserf', 'agent'], ['tserf']],
  [
    ['node', '/app/tserf.js', 'agent'],
    ['node', '/app/tserf.js'],
  ],
])('the executable in %j is %j', (command, program) => {
  expect(programOf(command)).toEqual(program);
});

test.each(['', '{}', '{"members":[null]}', 'null', 'Error'])(
  '%j is not a member list',
  (output) => {
    expect(viewOf(output)).toBeUndefined();
  },
);

const node = {
  index: 1,
  name: 'lab-001',
  containerId: '1',
  state: 'running',
  address: undefined,
  published: [],
};

/** A fake engine with one agent that sees these members. */
function engineSeeing(members: Record<string, string>) {
  const run = (command: readonly string[]) => {
    const [program, word, name = ''] = command;
    expect(program).toBe('serf');
    if (word === 'force-leave') members[name] = 'left';
    const list = Object.entries(members).map(([name, status]) => ({ name, status }));
    const output = Buffer.from(JSON.stringify({ members: list }));
    const head = Buffer.from([1, 0, 0, 0, 0, 0, 0, 0]);
    head.writeUInt32BE(output.length, 4);
    return Readable.from([Buffer.concat([head, output])]);
  };
  const container = {
    inspect: async () => ({ Path: 'serf', Args: ['agent'], State: {}, Config: {} }),
    exec: async ({ Cmd }: { readonly Cmd: readonly string[] }) => ({
      start: async () => run(Cmd),
      inspect: async () => ({ ExitCode: 0 }),
    }),
  };
  return { getContainer: () => container } as unknown as Engine;
}

test.each([
  ['failed', 3],
  ['alive', 3],
  ['left', 1],
])('a missing member that is %s results in an expected size of %i', async (status, expected) => {
  const docker = engineSeeing({ 'lab-001': 'alive', 'lab-003': status, guest: 'alive' });
  const settings = { image: 'serf' };
  const cluster = {
    name: 'lab',
    settings,
    nodes: [node],
    network: undefined,
    volume: undefined,
    isNetworkTrusted: false,
  };

  expect(await expectedNodes(docker, cluster)).toBe(expected);
});

test('killed members are force-left', async () => {
  const members = { 'lab-001': 'alive', 'lab-002': 'failed', 'lab-003': 'left' };

  await waitForLeave(engineSeeing(members), [node], ['lab-002', 'lab-003'], { timeoutMs: 5_000 });

  expect(members).toEqual({ 'lab-001': 'alive', 'lab-002': 'left', 'lab-003': 'left' });
});
