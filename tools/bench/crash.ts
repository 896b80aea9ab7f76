import { Lan } from '../../test/harness/lan.ts';
import {
  agentProgram,
  libraryProgram,
  type Member,
  untilListed,
} from '../../test/harness/lan-member.ts';
import type { Benchmark } from './figures.ts';

const size = 16;
const kills = 5;

/** Compares how soon library members and Serf agents report that one of them was killed. */
export const crash: Benchmark = async ({ serf }) => {
  await using agents = await Lan.start(size, agentProgram(serf));
  await using libraries = await Lan.start(size, libraryProgram);
  await Promise.all([agents.form(), libraries.form()]);
  const [base, tserf] = await Promise.all([
    killInTurn(agents, kills),
    killInTurn(libraries, kills),
  ]);
  return [
    { what: `kill -9 of one of ${size} library members, until all know`, unit: 's', base, tserf },
  ];
};

/** Kills one member at a time, and starts it again. Resolves to the seconds until all knew of each. */
export async function killInTurn({ members }: Lan, count: number): Promise<number[]> {
  const seconds: number[] = [];
  for (const victim of members.slice(-count)) {
    const others = members.filter((member) => member !== victim);
    seconds.push(await kill([victim], others));
    await victim.start(members[0]);
    await untilListed(members, members, 'alive');
  }
  return seconds;
}

/** Resolves to the seconds until all survivors list all victims as failed. */
export function kill(victims: readonly Member[], survivors: readonly Member[]): Promise<number> {
  const fromMs = performance.now();
  for (const victim of victims) victim.signal('KILL');
  return untilListed(survivors, victims, 'failed', { fromMs });
}
