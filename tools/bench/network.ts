import { setTimeout as sleep } from 'node:timers/promises';
import { shellWord } from '@tserf/core/internal';
import type { CommandLine } from '../../test/harness/agents.ts';
import { Lan } from '../../test/harness/lan.ts';
import { agentProgram, type Member, untilListed } from '../../test/harness/lan-member.ts';
import { kill, killInTurn } from './crash.ts';
import { type Benchmark, type Figure, interleave, median } from './figures.ts';

/** A cluster that has just formed. */
interface Setting {
  readonly lan: Lan;
  readonly formedSeconds: number;
  /** Serf's CLI, which works with both kinds of agent. */
  readonly cli: CommandLine;
}

type Row = readonly [what: string, unit: string, value: number];

/**
 * The first four follow §7 of "Stable and Consistent Membership at Scale with Rapid" (Suresh and
 * others, USENIX ATC 2018).
 */
const experiments: Readonly<Record<string, (setting: Setting) => Promise<readonly Row[]>>> = {
  join,
  'kill-many': killMany,
  'input-loss': inputLoss,
  'output-loss': outputLoss,
  'kill-one': killOne,
  pauses,
  events,
  partition,
};

export const experimentNames = Object.keys(experiments);

/** Subjects agents to crashes, pauses and packet loss. Each experiment gets a new cluster. */
export const network: Benchmark = async (implementations, options) => {
  const figures: Figure[] = [];
  for (const [name, experiment] of Object.entries(experiments)) {
    if (!options.experiments.includes(name)) continue;
    const { serf, tserf } = await interleave(implementations, 1, async (line) => {
      await using lan = await Lan.start(options.agents, agentProgram(line));
      return await experiment({ lan, formedSeconds: await lan.form(), cli: implementations.serf });
    });
    for (const [index, [what, unit]] of (serf[0] ?? []).entries()) {
      const pick = (rows: readonly Row[]) => rows[index]?.[2] ?? Number.NaN;
      figures.push({
        what: `${name}: ${what}`,
        unit,
        base: serf.map(pick),
        tserf: tserf.map(pick),
      });
    }
  }
  return figures;
};

/** All join one seed at once, as cold processes that share the cores. */
async function join({ lan, formedSeconds }: Setting): Promise<Row[]> {
  return [
    [`until all ${lan.members.length} see all`, 's', formedSeconds],
    falseReports(lan.members),
  ];
}

/** A quarter of the members are killed at once. */
async function killMany({ lan }: Setting): Promise<Row[]> {
  const [survivors, victims] = split(lan, Math.floor(lan.members.length / 4));
  const seconds = await kill(victims, survivors);
  const batches = survivors.map(
    ({ lines }) =>
      lines.filter(({ text }) => text.endsWith('Received event: member-failed')).length,
  );
  return [
    [`until all know of ${victims.length}`, 's', seconds],
    ['batches of events', '', mean(batches)],
    falseReports(survivors),
  ];
}

/** Three members receive nothing for 20 s and recover for 20 s, three times. */
async function inputLoss({ lan }: Setting): Promise<Row[]> {
  const [healthy, faulty] = split(lan, 3);
  for (let round = 0; round < 3; round += 1) {
    await lan.drop(`ip daddr ${setOf(faulty)}`);
    await sleep(20_000);
    await lan.repair();
    await sleep(20_000);
  }
  return [failures(healthy, faulty), falseReports(healthy)];
}

/** Three members lose 80% of what they send, for 80 s. */
async function outputLoss({ lan }: Setting): Promise<Row[]> {
  const [healthy, faulty] = split(lan, 3);
  await lan.drop(`ip saddr ${setOf(faulty)} ${randomly(80)}`);
  await sleep(80_000);
  await lan.repair();
  const fromMs = performance.now();
  const all = await recovery(lan);
  const back = await untilListed(healthy, faulty, 'alive', { fromMs });
  return [
    failures(healthy, faulty),
    ['then, until the healthy list them as alive', 's', back],
    all,
    falseReports(healthy),
  ];
}

/** One member is killed, three times. */
async function killOne({ lan }: Setting): Promise<Row[]> {
  const [healthy, victims] = split(lan, 3);
  const seconds = await killInTurn(lan, victims.length);
  return [['until all know', 's', median(seconds)], falseReports(healthy)];
}

/** Three members are paused for 9 s and run for 0.3 s, six times. */
async function pauses({ lan }: Setting): Promise<Row[]> {
  const [healthy, faulty] = split(lan, 3);
  for (let round = 0; round < 6; round += 1) {
    await sleep(300);
    for (const member of faulty) member.signal('STOP');
    await sleep(9_000);
    for (const member of faulty) member.signal('CONT');
  }
  const all = await recovery(lan);
  return [failures(healthy, faulty), all, falseReports(healthy)];
}

/** The members take turns to send 60 events, while 20% of all packets are lost. */
async function events({ lan, cli }: Setting): Promise<Row[]> {
  const { members } = lan;
  const names = Array.from({ length: 60 }, (_, index) => `event-${index}`);
  await lan.drop(randomly(20));
  for (const [index, name] of names.entries()) {
    const { machine } = members[index % members.length] as Member;
    await machine.run(`${shellWord(cli.command)} event -coalesce=false ${name}`);
    await sleep(500);
  }
  await sleep(10_000);

  const lines = members.flatMap((member) => member.lines);
  const arrivals = names.map((name) =>
    lines
      .filter(({ text }) => text.endsWith(`Received event: user-event: ${name}`))
      .map(({ atMs }) => atMs),
  );
  // The first member to have an event is its sender.
  const spreadsMs = arrivals.map((times) => Math.max(...times) - Math.min(...times));
  return [
    ['deliveries missed', '', names.length * members.length - arrivals.flat().length],
    ['until the last member has one', 'ms', median(spreadsMs)],
    falseReports(members),
  ];
}

/** The two halves of the cluster can't reach each other for 50 s. */
async function partition({ lan }: Setting): Promise<Row[]> {
  const [left, right] = split(lan, Math.floor(lan.members.length / 2));
  await lan.drop(
    `ip saddr ${setOf(left)} ip daddr ${setOf(right)}`,
    `ip saddr ${setOf(right)} ip daddr ${setOf(left)}`,
  );
  await sleep(50_000);
  await lan.repair();
  return [await recovery(lan), falseReports(left, right)];
}

async function recovery({ members }: Lan): Promise<Row> {
  return ['then, until all list all as alive', 's', await untilListed(members, members, 'alive')];
}

/** Counts the failures of the faulty members, as the average healthy member saw them. */
function failures(healthy: readonly Member[], faulty: readonly Member[]): Row {
  const counts = healthy.map(
    (observer) =>
      observer.failures.filter((name) => faulty.some((each) => each.name === name)).length,
  );
  return ['failures of the faulty members', '', mean(counts)];
}

/** Counts the members that were reported as failed within their own group of healthy members. */
function falseReports(...groups: readonly (readonly Member[])[]): Row {
  const reported = groups.flatMap((group) =>
    group.filter(({ name }) => group.some((observer) => observer.failures.includes(name))),
  );
  return ['healthy members reported as failed', '', reported.length];
}

/** Separates the last `count` members from the others, which include the seed. */
function split({ members }: Lan, count: number): [Member[], Member[]] {
  return [members.slice(0, -count), members.slice(-count)];
}

function setOf(members: readonly Member[]): string {
  return `{ ${members.map(({ address }) => address).join(', ')} }`;
}

function randomly(percent: number): string {
  return `numgen random mod 100 < ${percent}`;
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}
