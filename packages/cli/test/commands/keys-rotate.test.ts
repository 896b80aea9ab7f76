// The command imports this on demand, which would count toward the first test's time limit.
import '@tserf/agent';
import { KeyError, type KeyReport } from '@tserf/client';
import type { Connect } from '@tserf/command/experimental';
import { fakeAgent, fakeMember } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { run } from '../support/terminal.js';

interface Member {
  readonly name: string;
  status: 'alive' | 'failed' | 'left';
  /** The primary key comes first. */
  keys: string[];
  /** The member's reply to `keyringQuery`. Serf members don't reply. */
  readonly file: string | undefined;
  isSilent: boolean;
}

function member(name: string, fields: Partial<Member> = {}): Member {
  return { name, status: 'alive', keys: ['old'], file: 'writable', isSilent: false, ...fields };
}

type Step = 'list' | 'install' | 'use' | 'remove';

/** Changes a member's keys, or returns why it refuses. */
function apply(target: Member, step: Step, key: string): string | undefined {
  const others = target.keys.filter((each) => each !== key);
  const hasKey = target.keys.includes(key);
  if (step === 'use' && !hasKey) return 'requested key is not in the keyring';
  if (step === 'remove' && target.keys[0] === key) return 'removing the primary key is not allowed';
  if (step === 'install' && !hasKey) target.keys.push(key);
  if (step === 'use') target.keys = [key, ...others];
  if (step === 'remove') target.keys = others;
  return undefined;
}

/**
 * Runs a rotation against a fake cluster. `before` is called before each request, to inject faults.
 */
function rotate(members: Member[], args: string[] = [], before = (_step: Step) => {}) {
  const alive = () => members.filter(({ status }) => status === 'alive');
  const reachable = () => alive().filter(({ isSilent }) => !isSilent);
  const send = async (step: Step, key = ''): Promise<KeyReport> => {
    before(step);
    const messages: Record<string, string> = {};
    const keys: Record<string, number> = {};
    for (const each of reachable()) {
      const refusal = apply(each, step, key);
      if (refusal !== undefined) messages[each.name] = refusal;
      for (const held of each.keys) keys[held] = (keys[held] ?? 0) + 1;
    }
    const report = {
      messages,
      keys,
      primaryKeys: undefined,
      numNodes: alive().length,
      numResponses: reachable().length,
      numErrors: Object.keys(messages).length,
    };
    if (report.numErrors > 0 || report.numResponses < report.numNodes)
      throw new KeyError('failed', report);
    return report;
  };
  const agent = fakeAgent({
    ask: () =>
      Object.fromEntries(alive().flatMap(({ name, file }) => (file ? [[name, { file }]] : []))),
  });
  const connect: Connect = async (target) => {
    const client = await agent.connect(target);
    return {
      ...client,
      members: async () => members.map(({ name, status }) => fakeMember({ name, status })),
      listKeys: () => send('list'),
      installKey: (key) => send('install', key),
      useKey: (key) => send('use', key),
      removeKey: (key) => send('remove', key),
      query(...asked) {
        for (const { name } of reachable()) agent.updates.push({ type: 'ack', from: name });
        agent.updates.end();
        return client.query(...asked);
      },
    };
  };
  return run(['keys', 'rotate', ...args], { connect });
}

function expectOneNewKey(members: readonly Member[]): void {
  const key = members[0]?.keys[0] ?? '';
  expect(Buffer.from(key, 'base64')).toHaveLength(32);
  for (const { keys } of members) expect(keys).toEqual([key]);
}

test('all keys are replaced by a new one, which is not printed', async () => {
  const members = [member('a'), member('b', { keys: ['old', 'planted'] })];

  const { code, stdout } = await rotate(members, ['-format=json']);

  expect(code).toBe(0);
  expect(JSON.parse(stdout)).toEqual({ nodes: ['a', 'b'], removed_keys: 2, warnings: [] });
  expectOneNewKey(members);
});

test.each<[Partial<Member>, string]>([
  [{ status: 'failed' }, 'b: failed'],
  [{ file: 'none' }, 'b: no keyring_file'],
])('a member with %j is named, and needs -force', async (fields, line) => {
  const a = member('a');
  const members = [a, member('b', fields)];

  expect(await rotate(members)).toMatchObject({ code: 1, stdout: expect.stringContaining(line) });
  expect(a.keys).toEqual(['old']);
  expect(await rotate(members, ['-force'])).toMatchObject({
    code: 0,
    stderr: expect.stringContaining(line),
  });
  expectOneNewKey([a]);
});

test('a read-only keyring file prevents even a forced rotation', async () => {
  const a = member('a', { file: 'read-only' });

  expect((await rotate([a], ['-force'])).stdout).toContain('a: cannot write the keyring file');
  expect(a.keys).toEqual(['old']);
});

test('members that have left or run Serf are named, but do not block the rotation', async () => {
  const members = [member('a', { file: undefined }), member('b', { status: 'left' })];

  const { code, stderr } = await rotate(members);

  expect(code).toBe(0);
  expect(stderr).toMatch(/^Warning: a: runs Serf.*\nWarning: b: has left/);
});

const steps = ['install', 'use', 'remove'] as const;
const faults = [{ isSilent: true }, { status: 'failed' }] as const;

test.each(steps.flatMap((step) => faults.map((fault) => [step, fault] as const)))(
  'a member that drops out at %s (%j) is named and stays connected, and a second run finishes',
  async (faultyStep, fault) => {
    const a = member('a');
    const b = member('b');

    const { code, stdout } = await rotate([a, b], [], (step) => {
      if (step === faultyStep) Object.assign(b, fault);
    });

    expect(code).toBe(1);
    expect(stdout).toMatch(/^ {2}b: no (response|longer alive)$/m);
    expect(a.keys).toContain(b.keys[0]);
    expect(b.keys).toContain(a.keys[0]);

    Object.assign(b, { status: 'alive', isSilent: false });
    expect((await rotate([a, b])).code).toBe(0);
    expectOneNewKey([a, b]);
  },
);

test('a lost reply does not stop the rotation', async () => {
  const b = member('b');
  let requests = 0;

  const { code } = await rotate([member('a'), b], [], () => {
    requests += 1;
    b.isSilent = requests % 2 === 1;
  });

  expect(code).toBe(0);
});

test('a member that joins after the key was installed is not cut off, and no key is left behind', async () => {
  const members = [member('a')];

  const { code } = await rotate(members, [], () => {
    if (members[0]?.keys.length === 2 && members.length === 1) members.push(member('late'));
  });

  expect(code).toBe(1);
  expect(members.map(({ keys }) => keys)).toEqual([['old'], ['old']]);
});

test('a key that appears during the rotation is reported', async () => {
  const a = member('a');

  const { code, stdout } = await rotate([a], [], (step) => {
    if (step === 'use') a.keys.push('planted');
  });

  expect(code).toBe(1);
  expect(stdout).toContain('other keys are still valid');
});
