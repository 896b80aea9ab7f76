import { availableParallelism } from 'node:os';
import { Lan } from '../../test/harness/lan.ts';
import { libraryProgram, untilListed } from '../../test/harness/lan-member.ts';
import type { Benchmark } from './figures.ts';

const size = 5;
const rounds = 4;
const busyProcesses = 2 * availableParallelism();

/**
 * Restarts library members in turn, with SIGTERM and `close()`, on a busy machine. Meanwhile, each
 * calls the owners of random keys, without retries. The calls that fail are listed on stderr.
 */
export const restart: Benchmark = async () => {
  await using lan = await Lan.start(size, [...libraryProgram, '--calls']);
  const { members } = lan;
  await lan.form();
  await lan.switch.run('yes >/dev/null 2>&1 &\n'.repeat(busyProcesses));

  const fromMs = performance.now();
  for (let round = 0; round < rounds; round += 1) {
    for (const member of members) {
      await member.stop();
      await member.start(members.find((other) => other !== member));
      await untilListed(members, members, 'alive', { quietMs: 1_000 });
    }
  }
  // A call that the last restart left unanswered needs time to fail.
  await untilListed(members, members, 'alive');

  const calls = members
    .flatMap(({ lines }) => lines)
    .filter(({ text, atMs }) => atMs >= fromMs && text.startsWith('call '));
  const failed = calls.filter(({ text }) => text.startsWith('call failed'));
  for (const { text } of failed) console.error(text);
  return [
    {
      what: `${rounds * size} graceful restarts on a busy machine: failed calls`,
      unit: '',
      against: 'all calls',
      base: [calls.length],
      tserf: [failed.length],
    },
  ];
};
