import { expect } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import type { Machine } from '../harness/machine.ts';
import { Terminal } from '../harness/page-player.ts';
import { type Block, blocksOf } from '../harness/pages.ts';

/** Updating all replicas can take minutes on a busy machine. */
const commandTimeoutMs = 300_000;

/**
 * Follows an orchestrator's guide section by section in a single shell. If the guide shows a
 * command's output, the command is assumed to be read-only and is retried until its output matches.
 * The comparison ignores order, as well as generated names and addresses.
 */
export class Guide {
  readonly #terminal: Terminal;
  readonly #blocks: Block[];

  constructor(page: string, machine: Machine) {
    this.#terminal = new Terminal(machine.shell());
    this.#blocks = [...blocksOf(page)];
  }

  /** Headings of the sections with commands that have not been run or skipped yet. */
  get remaining(): string[] {
    return [...new Set(this.#blocks.map(({ heading }) => heading))];
  }

  /** Runs the next section, which must have this heading. */
  async follow(heading: string): Promise<void> {
    const blocks = this.#take(heading);
    for (const [index, { language, text }] of blocks.entries()) {
      if (language !== 'sh') continue;
      const next = blocks[index + 1];
      if (next?.language === '') await this.#observe(text, next.text);
      else await this.type(text);
    }
  }

  /** Runs `commands` in place of the next section. */
  async replace(heading: string, commands: string): Promise<void> {
    this.#take(heading);
    await this.type(commands);
  }

  /** Runs commands in the reader's shell, and resolves to their output. Rejects if one fails. */
  type(commands: string): Promise<string> {
    // Keep commands from consuming the rest of the shell's input.
    return this.#terminal.type(`{ ${commands.trim()}\n} </dev/null`, false, commandTimeoutMs);
  }

  #take(heading: string): Block[] {
    expect(this.remaining[0]).toBe(heading);
    const count = this.#blocks.filter((block) => block.heading === heading).length;
    return this.#blocks.splice(0, count);
  }

  async #observe(command: string, shown: string): Promise<void> {
    await eventually(
      async () => {
        const printed = await this.type(command);
        expect(normalize(printed), `${command}printed:\n${printed}`).toEqual(normalize(shown));
      },
      { withinMs: 120_000, everyMs: 1_000 },
    );
  }
}

function normalize(output: string): string[] {
  return output
    .trim()
    .split('\n')
    .map((line) =>
      line
        .replaceAll(/\b\d+(\.\d+){3}\b/g, 'ADDRESS')
        .replaceAll(/\b[0-9a-f]{12}\b/g, 'CONTAINER')
        .replaceAll(/-[a-z0-9]{6,10}-[a-z0-9]{5}\b/g, '-POD')
        .replaceAll(/\b(\d+[ms])+\b/g, 'AGE')
        // Tags can appear in any order.
        .split(/[\s,]+/)
        .filter(Boolean)
        .sort()
        .join(' '),
    )
    .sort();
}
