// @module-tag ci
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { FlagTable } from '@tserf/command';
import type { CommandEntry } from '@tserf/command/experimental';
import { listCommands } from 'tserf';
import { expect, test } from 'vitest';
import { pages, root } from '../harness/pages.ts';

/*
 * Flags are written as in Serf: with one dash and `=` (`-format=json`), but with a space before a
 * value that itself contains `=` (`-tag role=web`). The parser accepts other forms, so only this
 * test keeps the documentation, help and messages consistent.
 */

/** The flags of every command and subcommand, keyed by name, such as `deploy status`. */
const flagsByCommand = new Map(await flagTables(listCommands(), []));

/**
 * Matches a command at the start of a line, a quotation, a prompt or a pipeline stage, up to where
 * that ends.
 */
const commandLine = /(?:^ *|[`'"(]|[$|&;:] |sudo )tserf ((?:[^\n`|;&)\\]|\\\n)*)/gm;

test('command lines in the documentation, examples and sources use a consistent flag style', () => {
  const patterns = [
    '*.md',
    'packages/*/src/*',
    'examples',
    'packaging',
    ':!docs/internals/protocol',
  ];
  const lines = execFileSync('git', ['grep', '-lz', 'tserf ', '--', ...patterns], {
    cwd: root,
    encoding: 'utf8',
  })
    .split('\0')
    .filter((file) => file !== '' && existsSync(join(root, file)))
    .flatMap((file) =>
      [...readFileSync(join(root, file), 'utf8').matchAll(commandLine)].map(([, line = '']) => ({
        file,
        line,
      })),
    );
  expect(lines.length).toBeGreaterThan(500);

  const problems = lines.flatMap(({ file, line }) =>
    corrections(line).map((correct) => `${file}: tserf ${line}: write ${correct}`),
  );
  expect(problems).toEqual([]);
});

test('the documentation never writes a tserf flag with two dashes', () => {
  const names = new Set([...flagsByCommand.values()].flatMap(Object.keys));
  // Allow `--restart`, because Docker has a flag with the same name.
  names.delete('restart');

  for (const page of pages) {
    const named = [...readFileSync(join(root, page), 'utf8').matchAll(/`--([a-z-]+)/g)];
    expect(
      named.filter(([, name = '']) => names.has(name)).map(([flag]) => flag),
      page,
    ).toEqual([]);
  }
});

test.each([
  ['members -format=json -tag role=web -detailed', []],
  ['members --detailed', ['-detailed']],
  ['members -format json', ['-format=json']],
  ['deploy restart --to=role=web', ['-to role=web']],
  ['exec -to role=web -- ls --format x', []],
  ['agent -encrypt=c2VjcmV0cw==', []],
  ['docker run --rm -n 3', []],
])('tserf %s needs the corrections %j', (line, expected) => {
  expect(corrections(line)).toEqual(expected);
});

/** Returns the correct form of each flag that violates the style. */
function corrections(line: string): string[] {
  const [own = ''] = line.split(' -- ');
  const words = own.split(/\s+/);
  const flags =
    [3, 2, 1].map((count) => flagsByCommand.get(words.slice(0, count).join(' '))).find(Boolean) ??
    {};
  // A flag with no value is only being mentioned, not used.
  const given = own.matchAll(/(?<= )--?([a-z][a-z\d-]*)(?=[\s='"]|$)(?:[ =]((?![-\\<>~])\S+))?/g);
  return [...given].flatMap(([written, name = '', value]) => {
    const flag = flags[name];
    if (flag === undefined) return [];
    if (flag.kind === 'bool' || value === undefined)
      return written.startsWith('--') ? [`-${name}`] : [];
    // A trailing `=` is base64 padding.
    const isPair = /=[^=]/.test(value) || flag.kind === 'pairs' || flag.kind === 'patterns';
    const correct = `-${name}${isPair ? ' ' : '='}${value}`;
    return written === correct ? [] : [correct];
  });
}

async function flagTables(
  entries: readonly CommandEntry[],
  parents: readonly string[],
): Promise<(readonly [string, FlagTable])[]> {
  const tables: (readonly [string, FlagTable])[] = [];
  for (const { name, load } of entries) {
    const { flags, commands = [] } = await load();
    const words = [...parents, name];
    tables.push([words.join(' '), flags], ...(await flagTables(commands, words)));
  }
  return tables;
}
