// @module-tag ci
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { checkConfigFiles } from '@tserf/agent';
import type { CommandEntry } from '@tserf/command/experimental';
import { listCommands } from 'tserf';
import { afterAll, expect, test } from 'vitest';
import {
  type Block,
  blocksOf,
  exampleConfigs,
  fileOf,
  type PageFile,
  pages,
  root,
  saveFile,
} from '../harness/pages.ts';
import { run } from '../harness/processes.ts';

/*
 * Checks that the commands, flags, configuration keys and types in the documentation exist.
 * pages.test.ts checks what they do.
 */

const dir = mkdtempSync(join(tmpdir(), 'tserf-pages-'));
afterAll(() => rmSync(dir, { recursive: true }));

const commands = listCommands();
const blocks = pages.flatMap(blocksOf);
const of = (...languages: readonly string[]) =>
  blocks.filter(({ language }) => languages.includes(language));

/** Pages with a command of their own as an example, and that command. */
const ownCommands: Readonly<Record<string, string>> = {
  'docs/guides/writing-commands.md': 'backup',
  'docs/reference/plugin-packages.md': 'backup',
  'examples/feature-flags/README.md': 'flag',
  'packages/rollout/README.md': 'cert',
};

test('every command line in the documentation uses existing commands and flags', async () => {
  const lines = pages.flatMap((page) => commandLines(page));
  expect(lines.length).toBeGreaterThan(100);

  const wrong: string[] = [];
  // `COMMAND` is a placeholder.
  for (const { page, line } of lines) {
    if (line.split(' ')[0] === ownCommands[page]) continue;
    const problem = line.startsWith('COMMAND ') ? undefined : await problemOf(line);
    if (problem !== undefined) wrong.push(`${page}: ${line}: ${problem}`);
  }
  expect(wrong).toEqual([]);
});

test('every example in the help texts uses existing commands and flags', async () => {
  for (const { name, load } of commands) {
    const command = await load();
    const help = [await command.help()];
    for (const each of command.commands ?? []) help.push(await command.help([each.name]));

    for (const [, line = ''] of help.join('\n').matchAll(/^ +\$ .*?\btserf ([^|>)\n]*)/gm))
      expect(await problemOf(line), `${name}: ${line}`).toBeUndefined();
  }
});

test('every YAML block is a valid agent configuration', async () => {
  const files = [...of('yaml').map((block) => written(block, 'yaml')), ...exampleConfigs()];
  expect(files.length).toBeGreaterThan(6);

  // Check them one at a time, because each file is a separate configuration.
  for (const file of files) {
    const [report] = await checkConfigFiles([file], { isForOtherHost: true });
    // Ignore problems that are expected in an excerpt. A page may show an entry without the rest of
    // the configuration, or an entry for a plugin that the reader writes.
    const warnings = report?.warnings
      .filter((text) => !text.endsWith('must provide this setting'))
      // Every app that has hooks or runs in a container gets a note about the agent's privileges.
      .filter((text) => !text.startsWith('note: '));
    const unchecked = report?.unchecked.filter((text) => text.includes("'@tserf/"));
    expect([report?.problems, warnings, unchecked], file).toEqual([[], [], []]);
  }
});

test('every JSON block is valid JSON', () => {
  for (const { text } of of('json')) expect(() => JSON.parse(text)).not.toThrow();
});

test('all TypeScript compiles, and has only syntax that Node.js can strip', async () => {
  symlinkSync(join(root, 'node_modules'), join(dir, 'node_modules'));
  // Each page has its own directory, so that its files can import each other.
  for (const block of blocks)
    for (const file of typeScriptOf(block)) saveFile(join(dir, block.page), file);
  const compilerOptions = {
    noEmit: true,
    strict: true,
    erasableSyntaxOnly: true,
    verbatimModuleSyntax: true,
    allowImportingTsExtensions: true,
    skipLibCheck: true,
    target: 'es2024',
    lib: ['es2024', 'esnext.disposable'],
    module: 'nodenext',
    types: ['node'],
  };
  writeFileSync(join(dir, 'package.json'), '{ "type": "module" }');
  writeFileSync(join(dir, 'tsconfig.json'), JSON.stringify({ compilerOptions }));

  const compiled = await run(process.execPath, [
    join(root, 'node_modules/typescript/bin/tsc'),
    '-p',
    dir,
  ]);

  expect(compiled.stdout).toBe('');
  expect(compiled.code).toBe(0);
});

const declarations = `import { Cluster } from '@tserf/core';
declare const cluster: Cluster, stale: Cluster, newKey: string;
/** Fastify or Express. */
declare const app: {
  log: Console;
  addHook(name: string, run: () => Promise<void>): void;
  get(path: string, handler: (request: unknown, response: { json(value: unknown): void }) => unknown): void;
  listen(port: unknown): { close(): void };
  close(): void;
};
`;

function typeScriptOf(block: Block): readonly PageFile[] {
  const path = `line-${block.line}.ts`;
  switch (block.language) {
    case 'ts':
      return [fileOf(block) ?? { path, text: block.text }];
    // Such a block continues an earlier one.
    case 'ts no-run':
      return [{ path, text: declarations + block.text }];
    case 'sh':
      return [...block.text.matchAll(/^cat > (\S+\.m?ts) <<'(\w+)'\n([\s\S]*?)^\2$/gm)].map(
        ([, path = '', , text = '']) => ({ path, text }),
      );
    default:
      return [];
  }
}

/** Writes the block to a file named after its page and line, so that errors point to the source. */
function written({ page, line, text }: Block, extension: string): string {
  const file = join(dir, `${page.replaceAll('/', '-')}-${line}.${extension}`);
  writeFileSync(file, text);
  return file;
}

interface CommandLine {
  readonly page: string;
  /** The arguments: a command and its flags. */
  readonly line: string;
}

/**
 * Extracts the `tserf` and `serf` command lines from a page's shell blocks and inline code. Both
 * accept the same flags.
 */
function commandLines(page: string): readonly CommandLine[] {
  const text = readFileSync(join(root, page), 'utf8').replaceAll('\\\n', ' ');
  const shell = [...text.matchAll(/^```sh\n([\s\S]*?)^```$/gm)].map(([, block]) => block);
  const inText = [...text.matchAll(/`((?:tserf|serf) [^`]*)`/g)].map(([, code]) => code);
  return [...shell, ...inText]
    .join('\n')
    .split(/\n|\$\(|[;&|)]/)
    .flatMap((part) => /^ *(?:until |[A-Z]+=|npx )?(?:tserf|serf) (.*)$/.exec(part)?.[1] ?? [])
    .map((line) => ({ page, line }));
}

/** Returns the problem with a command line, or `undefined`. */
async function problemOf(line: string): Promise<string | undefined> {
  if (['--help', '--version'].includes(line.trim())) return undefined;
  let words: readonly string[] = line.match(/(?:[^\s'"]|'[^']*'|"[^"]*")+/g) ?? [];
  let table: readonly CommandEntry[] = commands;
  let entry: CommandEntry | undefined;
  do {
    entry = table.find(({ name }) => name === words[0]);
    if (entry === undefined) return `no command ${words[0]}`;
    words = words.slice(1);
    const { commands: more = [], flags } = await entry.load();
    // `push` and `deploy` have subcommands, but also take a file or an app.
    const isGroup = Object.keys(flags).length === 0 || more.some(({ name }) => name === words[0]);
    table = isGroup ? more : [];
  } while (table.length > 0 && words.length > 0);

  const { flags } = await entry.load();
  while (words[0]?.startsWith('-') === true && words[0] !== '--') {
    const [, name = '', value] = /^--?([\w-]+)(=.*)?$/.exec(words[0]) ?? [];
    const flag = flags[name];
    if (flag === undefined) return `no flag ${words[0]}`;
    words = words.slice(flag.kind === 'bool' || value !== undefined ? 1 : 2);
  }
  return undefined;
}
