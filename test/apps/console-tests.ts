import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';

/** A node with a deployed app that has the secret `TOKEN=hunter2-hunter2`. */
interface ConsoleNode {
  readonly app: string;
  /** Runs Bash commands with `set -e` in a scratch directory, and resolves to their output. */
  sh(commands: string): Promise<string>;
  agentPid(): Promise<string>;
  /** Resolves once the agent is running again, after it was killed. */
  revive(): Promise<void>;
  /** A command that lists the units, files or containers of `tserf run`. */
  readonly listTraces: string;
}

const soon = { withinMs: 45_000, everyMs: 200 };
const slow = { timeout: 600_000 };

/** Defines the tests of `tserf run` that every runtime must pass. */
export function testConsole({ app, sh, agentPid, revive, listTraces }: ConsoleNode): void {
  const run = `tserf run ${app} --`;
  const sleep = `sleep 9${process.pid}`;
  const sleepers = () => sh(`pgrep -cfx '${sleep}' || true`);
  const untilGone = () =>
    eventually(
      async () => expect([await sleepers(), await sh(listTraces)]).toEqual(['0', '']),
      soon,
    );

  /** Starts a command whose child has left its session and ignores signals. */
  async function startStubborn(): Promise<void> {
    await sh(`rm -f code
      (${run} '(trap "" TERM HUP; exec setsid ${sleep}) & ${sleep}' &
        echo $! > pid; wait $! || echo $? > code) >/dev/null 2>&1 &`);
    await eventually(async () => expect(await sleepers()).toBe('2'), soon);
  }
  const exitCode = () => eventually(() => sh('grep . code'), soon);

  test(
    'passes on arguments, input, both outputs and the exit code, and masks nothing',
    slow,
    async () => {
      const script = 'cat; echo "$TOKEN $1"; echo oops >&2; exit 3';
      const output =
        await sh(`echo input | ${run} sh -c '${script}' sh "it's \\$x {}" >out 2>err || echo $?
      cat out; tail -1 err`);

      expect(output).toBe("3\ninput\nhunter2-hunter2 it's $x {}\noops");
      await untilGone();
    },
  );

  test('exits with 127 for an unknown command', slow, async () => {
    expect(await sh(`${run} nonsense 2>&1 || echo $?`)).toMatch(
      /nonsense.*(not found|No such).*\n127$/,
    );
  });

  test('ends with the command, despite unread input and background processes', slow, async () => {
    expect(await sh(`yes | ${run} '${sleep} & head -1' 2>/dev/null`)).toBe('y');
    await untilGone();
  });

  test(
    'provides a terminal with size, resizing and Ctrl-C, and restores the local one',
    slow,
    async () => {
      const program = readFileSync(new URL('console-terminal.py', import.meta.url), 'utf8');

      await sh(`python3 - ${app} <<'END'\n${program}END`);
    },
  );

  test(
    'carries a gigabyte each way in bounded memory, even if the reader stalls',
    slow,
    async () => {
      const peakMib = async () =>
        Number(await sh(`awk '/VmHWM/ { print $2 }' /proc/${await agentPid()}/status`)) / 1_024;
      const before = await peakMib();

      await sh(`head -c 10737419 /dev/urandom > block
      data() { for i in $(seq 100); do cat block; done; }
      data | ${run} cat | { sleep 20; cmp - <(data); }`);

      expect((await peakMib()) - before).toBeLessThan(200);
    },
  );

  test.each([
    ['TERM', '130'],
    ['KILL', '137'],
  ])('stops all processes when the CLI gets SIG%s', slow, async (signal, code) => {
    await startStubborn();

    await sh(`kill -${signal} $(cat pid)`);

    expect(await exitCode()).toBe(code);
    await untilGone();
  });

  test('stops all processes when the agent is killed', slow, async () => {
    await startStubborn();

    await sh(`kill -KILL ${await agentPid()}`);

    expect(await exitCode()).toBe('255');
    await eventually(async () => expect(await sleepers()).toBe('0'), soon);
    await revive();
    await untilGone();
  });

  test('removing the app stops its commands, and then it has no release', slow, async () => {
    await startStubborn();

    await sh(`tserf deploy remove ${app} -yes`);

    await exitCode();
    await untilGone();
    expect(await sh(`${run} true 2>&1 || echo $?`)).toMatch(/has no release on this node.*\n255$/);
  });
}
