// @module-tag nightly
// @module-tag needs/lan
// @module-tag needs/serf
// @module-tag needs/debian-serf
import { setTimeout as sleep } from 'node:timers/promises';
import { shellWord } from '@tserf/core/internal';
import { describe, expect, type TestContext, test, vi } from 'vitest';
import { serfBinaries } from '../../tools/test/components.mjs';
import { type CommandLine, type ListedMember, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { Lan } from '../harness/lan.ts';
import { agentProgram, libraryProgram, type Member, untilListed } from '../harness/lan-member.ts';

vi.setConfig({ testTimeout: 400_000 });

const serfs = serfBinaries.map(
  ({ path }): CommandLine => ({ kind: 'serf', command: path ?? '', before: [] }),
);
const [debianSerf, newestSerf] = serfs as [CommandLine, CommandLine];
const everyAddress = '--bind=0.0.0.0';
const patience = { withinMs: 60_000, everyMs: 1_000 };
const newKey = Buffer.alloc(32, 2).toString('base64');

/** Starts two peers and a laptop, which has a default route. */
async function start(
  { onTestFinished }: TestContext,
  peerLines: readonly [CommandLine, CommandLine],
  laptopFlags: readonly string[],
  laptopProgram = agentProgram(tserf),
) {
  const programs = [...peerLines.map(agentProgram), laptopProgram];
  const lan = await Lan.start(3, (number) => programs[number - 1] ?? []);
  onTestFinished(() => lan[Symbol.asyncDispose]());
  const [seed, other, laptop] = lan.members as [Member, Member, Member];
  await laptop.machine.run('ip route add default via 10.0.0.254');
  await laptop.start(undefined, ...laptopFlags);
  // The others join the laptop, so it has neither a join address nor a snapshot to fall back on.
  await Promise.all([seed.start(laptop), other.start(laptop)]);
  await untilListed(lan.members, lan.members, 'alive', { quietMs: 0 });
  return { all: lan.members, peers: [seed, other], laptop };
}

const disconnect = ({ machine }: Member) => machine.run('ip -4 address flush dev lan0');

const connect = ({ machine }: Member, address: string) =>
  machine.run(`ip address add ${address}/24 dev lan0; ip route add default via 10.0.0.254`);

/** Runs a command against the member's agent, and resolves to its output whatever the exit code. */
function command({ machine }: Member, ...args: readonly string[]): Promise<string> {
  const words = [tserf.command, ...tserf.before, ...args].map(shellWord);
  return machine.run(`${words.join(' ')} 2>&1 || true`);
}

const logOf = ({ lines }: Member) => lines.map(({ text }) => text).join('\n');

/** Waits until all members are alive everywhere, with the laptop at this address. */
async function untilAt(all: readonly Member[], laptop: Member, address: string): Promise<void> {
  const check = async () => {
    await untilListed(all, all, 'alive', { quietMs: 0 });
    for (const member of all) {
      const { members } = JSON.parse(await command(member, 'members', '-format=json'));
      const listed = (members as ListedMember[]).find(({ name }) => name === laptop.name);
      expect(listed, member.name).toMatchObject({ addr: `${address}:7946`, status: 'alive' });
    }
  };
  await eventually(check, { withinMs: 240_000, everyMs: 3_000 });
}

describe.concurrent('when the address of a machine changes', () => {
  test('an agent that is bound to all addresses rejoins, and keeps its tags and keys', async (context) => {
    const { all, peers, laptop } = await start(context, [tserf, tserf], [everyAddress]);
    await command(laptop, 'tags', '-set', 'role=laptop');
    await command(laptop, 'keys', '-install', newKey);
    await command(laptop, 'keys', '-use', newKey);

    // The lease changes while the others still list the laptop as alive or suspect.
    await disconnect(laptop);
    await connect(laptop, '10.0.0.50');
    await untilAt(all, laptop, '10.0.0.50');

    // It is offline for long enough to fail. A bridge for containers is no way to the others.
    await laptop.machine.run(`
      ip link add docker0 up type veth peer name container
      ip link set container up
      ip address add 172.17.0.1/16 dev docker0`);
    await disconnect(laptop);
    await untilListed(peers, [laptop], 'failed', { quietMs: 0 });
    await eventually(async () => {
      expect(await command(laptop, 'status')).toContain('its address 10.0.0.50 is gone');
    }, patience);
    await connect(laptop, '10.0.0.51');
    await untilAt(all, laptop, '10.0.0.51');

    // It is suspended, and wakes up with its first address.
    laptop.signal('STOP');
    await disconnect(laptop);
    await untilListed(peers, [laptop], 'failed', { quietMs: 0 });
    await connect(laptop, laptop.address);
    laptop.signal('CONT');
    await untilAt(all, laptop, laptop.address);

    expect(await command(laptop, 'status')).toContain('All 3 nodes are up');
    expect(await command(laptop, 'keys', '-list')).toContain(`${newKey}  [3/3]`);
    for (const peer of peers) expect(await command(peer, 'members')).toContain('role=laptop');
    expect(logOf(laptop)).not.toMatch(/conflict|UDP probes failed|172\.17/i);
  });

  test('Serf members accept it at the new address, whether or not it had failed', async (context) => {
    const { all, peers, laptop } = await start(context, [debianSerf, newestSerf], [everyAddress]);

    await disconnect(laptop);
    await connect(laptop, '10.0.0.50');
    await untilAt(all, laptop, '10.0.0.50');

    await disconnect(laptop);
    await untilListed(peers, [laptop], 'failed', { quietMs: 0 });
    await connect(laptop, '10.0.0.51');
    await untilAt(all, laptop, '10.0.0.51');

    expect(logOf(laptop)).not.toMatch(/conflict/i);
  });

  test.for([{ flags: [] }, { flags: [everyAddress, '--advertise=10.0.0.3'] }])(
    'an agent with a configured address warns until it is back: $flags',
    async ({ flags }, context) => {
      const { all, laptop } = await start(context, [tserf, tserf], flags);

      await disconnect(laptop);
      await connect(laptop, '10.0.0.50');
      await eventually(async () => {
        const status = await command(laptop, 'status');
        expect(status).toMatch(/its address 10\.0\.0\.3 is gone.*restart the agent/);
        expect(status).not.toContain('nodes are up');
      }, patience);
      // Leaves time for a few probes to fail.
      await sleep(5_000);
      await disconnect(laptop);
      await connect(laptop, laptop.address);

      await untilAt(all, laptop, laptop.address);
      await eventually(async () => {
        expect(await command(laptop, 'status')).toContain('All 3 nodes are up');
      }, patience);
      expect(logOf(laptop).match(/\[WARN\].*its address 10\.0\.0\.3 is gone/g)).toHaveLength(1);
      expect(logOf(laptop)).not.toContain('UDP probes failed');
    },
  );

  test('a new member discovers the agent at its new address', async ({ onTestFinished }) => {
    const lan = await Lan.start(2, agentProgram(tserf));
    onTestFinished(() => lan[Symbol.asyncDispose]());
    const [newcomer, laptop] = lan.members as [Member, Member];
    for (const { machine } of lan.members) await machine.run('ip route add default via 10.0.0.254');
    await laptop.start(undefined, everyAddress, '--discover=home');

    await disconnect(laptop);
    await connect(laptop, '10.0.0.50');
    await eventually(() => expect(logOf(laptop)).toContain('Advertising 10.0.0.50'), patience);
    // Discovery follows within five seconds.
    await sleep(7_000);
    await newcomer.start(undefined, '--discover=home');

    // The laptop would find the newcomer too, but only with its next poll.
    await eventually(() => expect(logOf(newcomer)).toContain('agent.mdns: Joined'), patience);
    await untilAt(lan.members, laptop, '10.0.0.50');
  });

  test('the library only logs', async (context) => {
    const { laptop } = await start(context, [tserf, tserf], [everyAddress], libraryProgram);

    await disconnect(laptop);
    await connect(laptop, '10.0.0.50');

    await eventually(() => expect(logOf(laptop)).toContain('address 10.0.0.3 is gone'), patience);
    expect(logOf(laptop)).not.toContain('10.0.0.50');
  });
});
