import { expect } from 'vitest';
import { type CommandLine, call, serfUnderTest, tserf } from '../../harness/agents.ts';
import { eventually } from '../../harness/eventually.ts';
import { type Finished, Running } from '../../harness/processes.ts';
import type { Case } from '../output/cases.ts';
import { type Form, normalForm } from '../output/normal-form.ts';
import { runCase, type Target } from '../output/run-case.ts';

export const serf = serfUnderTest();
export const kinds = ['serf', 'tserf'] as const;

/** Runs a read-only command with Serf and tserf at the same time, and expects the same result. */
export async function expectSame(one: Case, agent?: Target): Promise<void> {
  const { form = 'exact', isLive = false } = one;
  for (let attempt = 1; ; attempt += 1) {
    const [theirs, ours] = await Promise.all(
      [serf, tserf].map((line) => runCase(line, one, agent)),
    );
    const same = [theirs, ours].map((result) => normalForm(result as Finished, form));
    // Retry, because late responses can miss the query's deadline and Serf's order is random.
    if (isLive && attempt < 12 && JSON.stringify(same[0]) !== JSON.stringify(same[1])) continue;
    expect(same[1]).toEqual(same[0]);
    return;
  }
}

/**
 * Runs an idempotent command with Serf and then with tserf, and expects the same result. Retries
 * both if they differ, because members can respond too late and the `local` profile has a
 * one-second connection timeout.
 */
export async function expectSameInTurn(
  args: readonly string[],
  agent: Target,
  form: Form = 'exact',
): Promise<void> {
  const compare = async () => {
    const theirs = normalForm(await runCase(serf, { args }, agent), form);
    const ours = normalForm(await runCase(tserf, { args }, agent), form);
    expect(ours).toEqual(theirs);
  };
  await eventually(compare, { withinMs: 60_000 });
}

export function start(
  line: CommandLine,
  agent: Target,
  ...[name = '', ...rest]: readonly string[]
): Running {
  return new Running(line.command, [...line.before, name, `-rpc-addr=${agent.rpc}`, ...rest]);
}

/** Starts `monitor`, and sends events until it prints one, which shows that it is connected. */
export async function startMonitor(line: CommandLine, agent: Target): Promise<Running> {
  const monitor = start(line, agent, 'monitor', '-log-level=err');
  await eventually(
    async () => {
      await call(serf, 'event', `-rpc-addr=${agent.rpc}`, '-coalesce=false', 'ready');
      expect(monitor.stdout).toContain('"ready"');
    },
    { withinMs: 60_000, everyMs: 300 },
  );
  return monitor;
}

export async function end(running: Running): Promise<Finished> {
  const code = await running.exited;
  return { code, stdout: running.stdout, stderr: running.stderr };
}

export async function interrupt(running: Running): Promise<Finished> {
  running.signal('SIGINT');
  return end(running);
}

/**
 * Extracts the events from a monitor's output, with sorted fields and without IDs or Lamport times.
 * Ignores log lines, because a Serf agent logs an error about the first monitor that disconnects.
 */
export function eventBlocks(output: string): string[] {
  return output
    .replace(/^\d{4}\/\d\d\/\d\d .*\n*/gm, '')
    .split('Event Info:\n')
    .slice(1)
    .map((block) =>
      block
        .replace(/\t(ID|LTime): \S+\n/g, '')
        .split('\n')
        .sort()
        .join('\n'),
    );
}
