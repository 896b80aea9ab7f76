import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { transformSync } from 'esbuild';
import { expect } from 'vitest';
import { eventually } from './eventually.ts';
import { here, Lab, there } from './lab.ts';
import { type Block, blocksOf, fileOf, root, saveFile } from './pages.ts';
import { expectNoPlaceholders } from './placeholders.ts';
import { pipedShell, type Running } from './processes.ts';

/** Per-block settings. Each key is a substring of exactly one code block on the page. */
type ByBlock<T> = Readonly<Record<string, T>>;

/** A documentation page, with the settings that the test needs to follow it. */
export interface Reading {
  readonly page: string;
  /** Commands that prepare the reader's working directory. */
  readonly given?: string;
  /** Whether an agent runs on the second machine. */
  readonly hasRemoteAgent?: boolean;
  /** Commands to run before a block, for steps that the page describes only in prose. */
  readonly before?: ByBlock<string>;
  /** Expected output of a script. The script is interrupted once it appears. */
  readonly prints?: ByBlock<RegExp>;
  /**
   * Identifies YAML blocks that show the previous command's output. Other YAML blocks are
   * configuration.
   */
  readonly answers?: readonly string[];
  /** Blocks whose commands may fail, and why. */
  readonly mayFail?: ByBlock<string>;
  /** Blocks to skip, and why. */
  readonly skip?: ByBlock<string>;
}

/**
 * Follows a page as a reader would. Runs its commands, gives each agent its own terminal, and
 * expects the output shown on the page. Numbers, such as IDs and times, may differ. A block whose
 * first line is a comment with a file name is saved under that name, and any other program is run.
 */
export async function play(reading: Reading, dir: string): Promise<void> {
  const lab = await Lab.start(dir);
  try {
    await new Player(lab, dir, reading).play();
  } finally {
    await lab.tearDown();
  }
}

/** Commands that run in the foreground until they are interrupted. */
const runsInForeground = /^(tserf (agent|dev|monitor)|node \S+\/main\.[jt]s)\b(?!.*&$)/;

class Player {
  readonly #lab: Lab;
  readonly #dir: string;
  readonly #reading: Reading;
  readonly #blocks: readonly Block[];
  readonly #environment: NodeJS.ProcessEnv;
  readonly #terminal: Terminal;
  /** Processes in the foreground of a terminal, by node name. */
  readonly #foreground = new Map<string, Running>();
  /** Output of the last command or script. */
  #output = '';

  constructor(lab: Lab, dir: string, reading: Reading) {
    mkdirSync(join(dir, 'home'));
    for (const name of ['node_modules', 'examples']) symlinkSync(join(root, name), join(dir, name));
    this.#lab = lab;
    this.#dir = dir;
    this.#reading = reading;
    this.#blocks = blocksOf(reading.page);
    // The loader slows down every command, so only the pages that need it get it.
    this.#environment = {
      HOME: join(dir, 'home'),
      PATH: [
        join(root, 'node_modules', '.bin'),
        dirname(process.execPath),
        process.env['PATH'],
      ].join(':'),
    };
    this.#terminal = new Terminal(lab.start(here, pipedShell, this.#environment));
  }

  async play(): Promise<void> {
    const { given, hasRemoteAgent, before = {}, skip = {} } = this.#reading;
    for (const words of Object.keys({ ...before, ...skip, ...this.#reading.prints }))
      expect(
        this.#blocks.filter(({ text }) => text.includes(words)),
        words,
      ).toHaveLength(1);

    if (given !== undefined) await this.#terminal.type(given);
    if (hasRemoteAgent === true) await this.#open('tserf agent -node=seed', there);
    for (const block of this.#blocks) {
      if (settingFor(block, skip) !== undefined) continue;
      const words = settingFor(block, before);
      if (words !== undefined) this.#output = await this.#terminal.type(words);
      try {
        await this.#read(block);
      } catch (error) {
        throw new Error(`${block.page}:${block.line}: ${error}\n${this.#recentOutput()}`, {
          cause: error,
        });
      }
    }
  }

  async #read(block: Block): Promise<void> {
    const file = fileOf(block);
    if (file !== undefined) return saveFile(this.#dir, file);
    switch (block.language) {
      case 'ts no-run':
        return;
      case 'sh':
        return this.#run(block);
      case 'js':
      case 'ts':
        return this.#runProgram(block);
      case '':
      case 'json':
        return this.#expectOutput(block.text);
      case 'tserf.yaml':
      case 'yaml':
        if (this.#reading.answers?.some((words) => block.text.includes(words)))
          await this.#expectOutput(block.text);
        return;
      default:
        throw new Error(`unsupported language of a code block: ${block.language}`);
    }
  }

  async #run(block: Block): Promise<void> {
    const mayFail = settingFor(block, this.#reading.mayFail ?? {}) !== undefined;
    let typed = '';
    let before: string | undefined;
    let opened = 0;
    for (const line of block.text.replaceAll('\\\n', ' ').split('\n')) {
      if (!runsInForeground.test(line)) {
        typed += `${line}\n`;
        continue;
      }
      await this.#type(typed, mayFail);
      typed = '';
      if (before !== undefined) await this.#interrupt(before);
      before = await this.#open(line, here);
      opened++;
    }
    // If a block has several foreground commands, they are alternatives, so don't leave the last
    // one running.
    if (opened > 1 && before !== undefined) await this.#interrupt(before);
    await this.#type(typed, mayFail);
  }

  async #type(text: string, mayFail: boolean): Promise<void> {
    if (text.trim() !== '') this.#output = await this.#terminal.type(text, mayFail);
    if (/\btserf (docker|aws) /.test(text)) expectNoPlaceholders(this.#output);
  }

  /** Starts a foreground command, first interrupting any that has the same node name. */
  async #open(line: string, machine: typeof here | typeof there): Promise<string> {
    const node = /-node=(\S+)|main\.[jt]s (\S+)/.exec(line)?.slice(1).join('') ?? '';
    await this.#interrupt(node);
    const running = this.#lab.start(machine, ['bash', '-c', `exec ${line}`], this.#environment);
    this.#foreground.set(node, running);
    this.#output = '';
    await running.printed(/Log data will now stream in|listens on|Events, until Ctrl-C/, 60_000);
    return node;
  }

  async #interrupt(node: string): Promise<void> {
    const running = this.#foreground.get(node);
    if (running === undefined) return;
    running.signal('SIGINT');
    expect(await running.exited, `exit code of ${running.command}`).toBe(0);
    this.#foreground.delete(node);
  }

  async #runProgram(block: Block): Promise<void> {
    const file = join(this.#dir, `program-${block.line}.mjs`);
    writeFileSync(file, transformSync(block.text, { loader: 'ts', target: 'es2022' }).code);
    const running = this.#lab.start(here, ['node', file], this.#environment);
    const expected = settingFor(block, this.#reading.prints ?? {});
    if (expected !== undefined) {
      await running.printed(expected, 60_000);
      running.signal('SIGINT');
      await running.exited;
    } else expect(await running.exited, running.stderr).toBe(0);
    this.#output = running.stdout;
  }

  /** Expects `text` in the output of the last command or of a foreground process. */
  async #expectOutput(text: string): Promise<void> {
    const patterns = text.trimEnd().split('\n').map(asPattern);
    await eventually(
      () => {
        const printed = [this.#output, ...this.#logs()].join('\n');
        for (const pattern of patterns) expect(printed).toMatch(pattern);
      },
      { withinMs: this.#foreground.size > 0 ? 20_000 : 0 },
    );
  }

  #logs(): string[] {
    return [...this.#foreground.values()].map(({ stdout }) => stdout);
  }

  #recentOutput(): string {
    return [this.#terminal.printed, ...this.#logs()]
      .map((printed) => printed.split('\n').slice(-25).join('\n'))
      .join('\n-----\n');
  }
}

/** A shell that runs commands one at a time. */
export class Terminal {
  readonly #shell: Running;
  #typed = 0;

  constructor(shell: Running) {
    this.#shell = shell;
    // The test machine may be slower than a reader's.
    shell.child.stdin?.write('sleep() { command sleep $(($1 * 2)); }\n');
    shell.child.stdin?.write(`exec 2>&1; trap 'echo "exit code $?: $BASH_COMMAND"' ERR\n`);
  }

  get printed(): string {
    return this.#shell.stdout;
  }

  /** Runs `text` and returns its output. */
  async type(text: string, mayFail = false, withinMs = 120_000): Promise<string> {
    const end = `-- end of typing ${++this.#typed} --`;
    const from = this.#shell.stdout.length;
    this.#shell.child.stdin?.write(`${text}\necho '${end}'\n`);
    await this.#shell.printed(new RegExp(`^${end}$`, 'm'), withinMs);
    const printed = this.#shell.stdout.slice(from).replace(`${end}\n`, '');
    if (!mayFail) expect(printed, text).not.toMatch(/^exit code \d+: /m);
    return printed;
  }
}

function settingFor<T>({ text }: Block, notes: ByBlock<T>): T | undefined {
  return Object.entries(notes).find(([words]) => text.includes(words))?.[1];
}

/** Builds a pattern for a line of the page that ignores numbers, checksums and column widths. */
function asPattern(line: string): RegExp {
  return new RegExp(
    line
      .trim()
      .replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&')
      .replaceAll(/ and \d+ more/g, '( and \\d+ more)?')
      .replaceAll(/sha256:\w+/g, 'sha256:\\w+')
      .replaceAll(/\b[0-9a-f]{12,}\b/g, '[a-f\\d]+')
      // A duration or a load has no decimals when it happens to be a whole number.
      .replaceAll(/\d+\\\.\d+|\d+(?= s\b)/g, '[\\d.]+')
      .replaceAll(/\d+/g, '\\d+')
      .replaceAll(/\s+/g, '\\s+'),
  );
}
