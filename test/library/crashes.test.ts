// @module-tag ci
// @module-tag needs/lan
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { Lan } from '../harness/lan.ts';
import { libraryProgram, type Member, untilListed } from '../harness/lan-member.ts';

/** Several times as long as the watchers need for a verdict. */
const observeMs = 2_500;
const patience = { withinMs: 120_000 };

let lan: Lan;
let victim: Member;
let others: Member[];
let seed: Member;
let sinceMs: number;

beforeAll(async () => {
  lan = await Lan.start(5, libraryProgram);
  others = lan.members.slice(0, -1);
  seed = lan.members[0] as Member;
  victim = lan.members.at(-1) as Member;
  await seed.start();
  await Promise.all(lan.members.slice(1).map((member) => member.start(seed)));
});
afterAll(() => lan[Symbol.asyncDispose]());

beforeEach(async () => {
  await listed(lan.members, lan.members, 'alive');
  await untilWatched(lan.members);
  sinceMs = performance.now();
});
afterEach(async () => {
  await lan.repair();
  for (const { machine } of lan.members) await machine.run('nft flush ruleset');
});

describe('the watchers declare a member failed without a suspicion', () => {
  afterEach(() => victim.start(seed));

  test('if its process is killed', async () => {
    victim.signal('KILL');

    await listed(others, [victim], 'failed');
    expect(verdicts()).toEqual([victim.name]);
  });

  test('if its address vanishes with it, as that of a container does', async () => {
    await lan.drop(`ip daddr ${victim.address}`);
    victim.signal('KILL');

    await listed(others, [victim], 'failed');
    expect(verdicts()).toEqual([victim.name]);
  });
});

describe('a running member gets no verdict', () => {
  test('if it is paused, and its connections are reset', async () => {
    victim.signal('STOP');
    await resetConnections(victim);
    await sleep(observeMs);
    victim.signal('CONT');

    expect(verdicts()).toEqual([]);
  });

  test('if it is starved, and all connections are reset again and again', async () => {
    for (let round = 0; round < 3; round += 1) {
      victim.signal('STOP');
      await Promise.all(lan.members.map((member) => resetConnections(member)));
      await sleep(1_400);
      victim.signal('CONT');
      await sleep(100);
    }

    expect(verdicts()).toEqual([]);
  });

  test('if a firewall resets and refuses all connections, but lets pings through', async () => {
    await reject(victim, 'meta l4proto tcp reject with tcp reset');
    await resetConnections(victim);
    await sleep(observeMs);

    expect(verdicts()).toEqual([]);
  });

  test('if only its helpers can reach it', async () => {
    const helper = others.at(-1) as Member;
    await reject(victim, ...rejecting(`ip saddr != ${helper.address}`));
    await resetConnections(victim);
    await sleep(observeMs);

    expect(verdicts()).toEqual([]);
  });

  test('if one watcher is cut off, and sees all the signs of a crash', async () => {
    for (const member of others) await reject(member, ...rejecting(`ip saddr ${victim.address}`));
    await Promise.all(others.map((member) => resetConnections(member, victim)));
    await sleep(observeMs);

    // The others can't reach it either, so they are right to declare that member failed.
    expect(verdicts().filter((name) => name !== victim.name)).toEqual([]);
  });

  test("if the firewalls of all but the seed reject a newcomer's packets", async () => {
    await victim.stop();
    const rules = rejecting(`ip saddr ${victim.address}`);
    for (const member of others.slice(1)) await reject(member, ...rules);

    await victim.start(seed);
    await listed([victim], others, 'alive');
    await sleep(observeMs);

    expect(verdicts()).toEqual([]);
  });
});

describe('the watchers leave a member to the probes', () => {
  afterEach(async () => {
    await lan.repair();
    await victim.start(seed);
  });

  test('if its machine loses power', async () => {
    await lan.drop(`ip saddr ${victim.address}`, `ip daddr ${victim.address}`);
    victim.signal('KILL');

    await listed(others, [victim], 'failed');
    expect(verdicts()).toEqual([]);
  });

  test('if a proxy still accepts connections for it', async () => {
    const proxy = victim.machine.shell();
    const script = `require('net').createServer((socket) => socket.destroy()).listen(8000, () => console.log('up'))`;
    proxy.child.stdin?.write(`node -e "${script}" & read; kill $!\n`);
    await proxy.printed(/up/);
    await victim.machine.run(`
      nft add table ip proxy
      nft add chain ip proxy incoming '{ type nat hook prerouting priority 0; }'
      nft add rule ip proxy incoming tcp dport 7946 tcp flags syn redirect to 8000`);
    victim.signal('KILL');

    await listed(others, [victim], 'failed');
    proxy.child.stdin?.end('\n');
    await victim.machine.run('nft flush ruleset');
    expect(verdicts()).toEqual([]);
  });

  test('if all of them but one have died too', async () => {
    const dead = lan.members.slice(1);
    for (const member of dead) member.signal('KILL');
    await sleep(observeMs);
    await Promise.all(others.slice(1).map((member) => member.start(seed)));

    expect(verdicts()).toEqual([]);
  });

  test('if it has not asked to be watched', async () => {
    await victim.stop();
    await victim.start(seed, '--unwatched');
    await listed(others, [victim], 'alive');
    await untilWatched(others);
    victim.signal('KILL');

    await listed(others, [victim], 'failed');
    expect(verdicts()).toEqual([]);
  });

  test('if it has left, even if they missed that', async () => {
    await lan.drop(`ip saddr ${victim.address} ip protocol udp`);
    await victim.stop();
    await sleep(observeMs);

    expect(verdicts()).toEqual([]);
  });
});

/** The members that any watcher has declared failed during this test. */
function verdicts(): string[] {
  const names = lan.members
    .flatMap(({ lines }) => lines)
    .filter(({ atMs }) => atMs >= sinceMs)
    .flatMap(({ text }) => /Marking (\S+) as failed, its connection closed/.exec(text)?.[1] ?? []);
  return [...new Set(names)];
}

function listed(observers: Member[], subjects: Member[], status: 'alive' | 'failed') {
  return untilListed(observers, subjects, status, { quietMs: 0 });
}

/** Waits until each of these members has answered the streams of all four others. */
async function untilWatched(members: readonly Member[]): Promise<void> {
  for (const { machine } of members) {
    await eventually(async () => {
      const streams = await machine.run("ss -Htno state established '( sport = :7946 )'");
      expect(streams.match(/timer:\(keepalive/g)?.length).toBeGreaterThanOrEqual(4);
    }, patience);
  }
}

/** Resets a member's connections: all of them, or those with `peer`. */
async function resetConnections({ machine }: Member, peer?: Member): Promise<void> {
  const filter = peer === undefined ? '' : `dst ${peer.address}`;
  await machine.run(`ss -Kt state established ${filter} 2>/dev/null`);
}

function rejecting(match: string): string[] {
  return [`${match} meta l4proto tcp reject with tcp reset`, `${match} reject`];
}

/** Adds rules for incoming packets to a member's firewall. */
async function reject({ machine }: Member, ...rules: readonly string[]): Promise<void> {
  await machine.run(`
    nft add table ip firewall
    nft add chain ip firewall incoming '{ type filter hook input priority 0; }'
    ${rules.map((rule) => `nft add rule ip firewall incoming ${rule}`).join('\n')}`);
}
