import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { shellWord } from '@tserf/core/internal';
import type { CommandLine } from './agents.ts';
import { eventually } from './eventually.ts';
import type { Machine } from './machine.ts';
import type { Running } from './processes.ts';

/** The command that runs a member. It takes the flags `--node`, `--bind`, `--encrypt` and `--join`. */
export type Program = readonly string[];

/** An agent that asks to be watched for crashes, as a library member does. Serf ignores that. */
export function agentProgram({ command, before }: CommandLine): Program {
  return ['env', 'TSERF_CRASH_WATCH=true', command, ...before, 'agent', '-log-level=info'];
}

/** An application that uses the built `@tserf/core`. */
export const libraryProgram: Program = [
  process.execPath,
  fileURLToPath(new URL('fixtures/library-member.mjs', import.meta.url)),
];

export function addressOf(number: number): string {
  return `10.0.0.${number}`;
}

type Status = 'alive' | 'failed' | 'left';

/** Something that a member printed, with the `performance.now()` at which it arrived. */
interface Line {
  readonly text: string;
  readonly atMs: number;
}

const encryptionKey = Buffer.alloc(32, 1).toString('base64');
const statusAfter: Readonly<Record<string, Status>> = {
  Join: 'alive',
  Failed: 'failed',
  Leave: 'left',
};

/**
 * A member with encryption and the `lan` profile, on a machine of its own. Its member list is
 * followed in its log, because an agent's event stream holds member events back for a second or more
 * to coalesce them.
 */
export class Member {
  readonly name: string;
  readonly address: string;
  readonly machine: Machine;
  /** Everything that it has printed, across restarts. */
  readonly lines: Line[] = [];
  /** The last change to each entry of its member list. */
  readonly list = new Map<string, { readonly status: Status; readonly atMs: number }>();
  /** The member's name for each failure that it has reported. */
  readonly failures: string[] = [];
  readonly #program: Program;
  /** Runs the member as its only background job, so `$!` is the member's process. */
  readonly #shell: Running;

  constructor(machine: Machine, number: number, program: Program) {
    this.name = `member-${number}`;
    this.address = addressOf(number);
    this.machine = machine;
    this.#program = program;
    this.#shell = machine.shell();
    createInterface(this.#shell.child.stdout as Readable).on('line', (text) => this.#read(text));
  }

  /** Starts the process, and waits until it lists itself. */
  async start(seed?: Member, ...moreFlags: readonly string[]): Promise<void> {
    const flags = [`--node=${this.name}`, `--bind=${this.address}`, `--encrypt=${encryptionKey}`];
    if (seed !== undefined) flags.push(`--join=${seed.address}`);
    const command = [...this.#program, ...flags, ...moreFlags].map(shellWord).join(' ');
    this.list.clear();
    this.#type(`XDG_STATE_HOME=$HOME ${command} 2>&1 &`);
    await this.#until('start', () => this.list.has(this.name));
  }

  signal(name: 'KILL' | 'STOP' | 'CONT' | 'USR2'): void {
    this.#type(`kill -${name} $!`);
  }

  /** Sends SIGTERM, and waits until the process has exited. */
  async stop(): Promise<void> {
    const from = this.lines.length;
    this.#type('kill -TERM $!; wait $!; echo exited');
    await this.#until('exit', () => this.lines.slice(from).some(({ text }) => text === 'exited'));
  }

  #type(command: string): void {
    this.#shell.child.stdin?.write(`${command}\n`);
  }

  #read(text: string): void {
    const atMs = performance.now();
    this.lines.push({ text, atMs });
    const [, change = '', name = ''] = /EventMember(\w+): (\S+)/.exec(text) ?? [];
    const status = statusAfter[change];
    if (status !== undefined) this.list.set(name, { status, atMs });
    if (status === 'failed') this.failures.push(name);
  }

  async #until(action: string, isDone: () => boolean): Promise<void> {
    const check = () => {
      if (isDone()) return;
      const printed = this.lines.slice(-20).map(({ text }) => text);
      throw new Error([`${this.name} did not ${action}. It last printed:`, ...printed].join('\n'));
    };
    await eventually(check, { withinMs: 120_000, everyMs: 100 });
  }
}

/**
 * Waits until all observers list all subjects with this status, and nothing about that has changed
 * for `quietMs`, because a suspicion can outlast its cause. Resolves to the seconds from `fromMs` to
 * the last change, or to 0 if there was none since.
 */
export function untilListed(
  observers: readonly Member[],
  subjects: readonly Member[],
  status: Status,
  { fromMs = performance.now(), quietMs = 10_000 } = {},
): Promise<number> {
  const check = () => {
    let lastMs = fromMs;
    for (const observer of observers) {
      for (const { name } of subjects) {
        const entry = observer.list.get(name);
        if (entry?.status !== status) {
          throw new Error(`${observer.name} does not list ${name} as ${status}`);
        }
        lastMs = Math.max(lastMs, entry.atMs);
      }
    }
    if (performance.now() < lastMs + quietMs) throw new Error('the member lists keep changing');
    return (lastMs - fromMs) / 1_000;
  };
  return eventually(check, { withinMs: 600_000, everyMs: 250 });
}
