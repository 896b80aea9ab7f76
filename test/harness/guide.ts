import { expect } from 'vitest';
import { eventually } from './eventually.ts';
import type { Machine } from './machine.ts';
import { Terminal } from './page-player.ts';
import { type Block, blocksOf } from './pages.ts';

/** An update of all replicas takes minutes on a busy machine. */
const commandTimeoutMs = 300_000;

/**
 * Follows the guide of an orchestrator, one section at a time, in one shell. A command whose output the guide shows only observes,
 * so it is repeated until it prints those lines, in any order and with any generated names and addresses.
 */
export class Guide {
  readonly #terminal: Terminal;
  readonly #blocks: Block[];

  constructor(page: string, machine: Machine) {
    this.#terminal = new Terminal(machine.shell());
    this.#blocks = [...blocksOf(page)];
  }

  /** The headings of the sections with commands that were neither followed nor skipped. */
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
    // Commands must not read the lines that follow them.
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
        // The order of tags is not fixed.
        .split(/[\s,]+/)
        .filter(Boolean)
        .sort()
        .join(' '),
    )
    .sort();
}
