// @module-tag weekly
// @module-tag needs/shells
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Agent, call, tserf } from '../harness/agents.ts';
import { blocksOf } from '../harness/pages.ts';
import { killAll, run } from '../harness/processes.ts';

/*
 * Loads the output of `tserf completion` into a real shell, and checks what the shell offers when
 * the user presses Tab.
 */

const shells = ['bash', 'zsh', 'fish'] as const;
type Shell = (typeof shells)[number];

const dir = mkdtempSync(join(tmpdir(), 'tserf-shells-'));
const scriptFor = (shell: Shell) => join(dir, `completion.${shell}`);
let agent: Agent;

beforeAll(async () => {
  // The completion scripts call `tserf`, so it must be on the PATH.
  const program = `#!/bin/sh\nexec '${tserf.command}' '${tserf.before.join("' '")}' "$@"\n`;
  writeFileSync(join(dir, 'tserf'), program, { mode: 0o755 });
  writeFileSync(join(dir, 'deploy.yaml'), '');
  for (const shell of shells) {
    const printed = await call(tserf, 'completion', shell);
    expect(printed).toMatchObject({ code: 0, stderr: '' });
    writeFileSync(scriptFor(shell), printed.stdout);
  }
  agent = await Agent.start(tserf, { node: 'web-1' });
});

afterAll(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

describe.each(shells)('%s', (shell) => {
  test.each([
    ['tserf mem', ['members']],
    ['tserf re', ['reachability', 'relay', 'reload', 'retire']],
    ['tserf members -det', ['-detailed']],
    ['tserf members -format=', ['json', 'text']],
    ['tserf members -format ', ['json', 'text']],
    ['tserf members -format=j', ['json']],
    ['tserf members -detailed -format=j', ['json']],
    ['tserf members -status=', ['alive', 'failed', 'leaving', 'left']],
    ['tserf query -encod', ['-encoding']],
    ['tserf completion ', ['bash', 'fish', 'zsh']],
    ['tserf completion z', ['zsh']],
    ['tserf members -name=', []],
    ['tserf nosuch -', []],
  ])('%s<Tab>', async (line, offers) => {
    expect(await offered(shell, line)).toEqual(offers);
  });

  test('the command in the README enables completion', async () => {
    const [before, after] = {
      bash: ['', 'complete -p tserf'],
      zsh: ['autoload -U compinit; compinit -u; ', 'print $_comps[tserf]'],
      fish: ['', 'complete -c tserf'],
    }[shell];
    const [line] = blocksOf('docs/reference/cli/README.md')
      .flatMap(({ text }) => text.split('\n'))
      .filter((each) => each.includes(`tserf completion ${shell}`));

    expect(await askShell(shell, ['-c', `${before}${line}\n${after}`])).toContain('tserf');
  });

  test('the shell offers every command', async () => {
    const listed = await call(tserf, '-h');
    const commands = [...listed.stderr.matchAll(/^ {4}(\S+) /gm)].map(([, name]) => name);

    expect(commands.length).toBeGreaterThan(15);
    expect(await offered(shell, 'tserf ')).toEqual(commands.sort());
  });

  test('the shell offers files for flags that take a file', async () => {
    expect(await offered(shell, `tserf agent -config-file=${dir}/dep`)).toEqual(['deploy.yaml']);
    expect(await offered(shell, `tserf event -payload-file ${dir}/dep`)).toEqual(['deploy.yaml']);
  });

  test('the shell offers the members of the agent at -rpc-addr', async () => {
    expect(await offered(shell, `tserf rtt -rpc-addr=${agent.rpc} `)).toEqual(['web-1']);
    expect(await offered(shell, `tserf query -rpc-addr=${agent.rpc} -node=w`)).toEqual(['web-1']);
  });

  test('without an agent, the shell offers no members and prints no error', async () => {
    expect(await offered(shell, 'tserf rtt -rpc-addr=127.0.0.1:1 ')).toEqual([]);
  });
});

/**
 * Returns the shell's completions at the end of `line`, sorted and deduplicated, without the part
 * that is already typed.
 */
async function offered(shell: Shell, line: string): Promise<string[]> {
  const ask = { bash: askBash, zsh: askZsh, fish: askFish }[shell];
  const words = await ask(line);
  // Some shells repeat the flag or the directory, or add a "=".
  const last = words.map((word) =>
    word
      .replace(/=$/, '')
      .replace(/^-\S+=/, '')
      .replace(/.*\/(?=.)/, ''),
  );
  return [...new Set(last)].sort();
}

async function askShell(shell: Shell, args: readonly string[]): Promise<string> {
  const answer = await run(shell, args, {
    PATH: `${dir}:${process.env['PATH']}`,
    HOME: dir,
  });
  expect(answer.stderr).toBe('');
  return answer.stdout;
}

/** Splits the line and calls the completion function the way bash does. */
async function askBash(line: string): Promise<string[]> {
  const words = [...line.matchAll(/[=:]|[^\s=:]+/g)].map(([word]) => word);
  if (line.endsWith(' ')) words.push('');
  const quoted = words.map((word) => `'${word}'`).join(' ');
  const answer = await askShell('bash', [
    '-c',
    // bash defines `compopt` and these variables only during completion.
    `compopt() { :; }; source ${scriptFor('bash')}; COMP_LINE='${line}' COMP_WORDS=(${quoted}) COMP_CWORD=${words.length - 1}; _tserf; printf '%s\\n' "\${COMPREPLY[@]}"`,
  ]);
  return answer.split('\n').filter((word) => word !== '');
}

async function askZsh(line: string): Promise<string[]> {
  const driver = fileURLToPath(new URL('./fixtures/ask.zsh', import.meta.url));
  const answer = await askShell('zsh', ['-f', driver, scriptFor('zsh'), line]);
  return [...answer.matchAll(/OFFER<(.*?)>/g)].map(([, word]) => word ?? '');
}

/** Asks fish for completions. `complete -C` prints one per line, followed by its description. */
async function askFish(line: string): Promise<string[]> {
  const answer = await askShell('fish', [
    '--no-config',
    '-c',
    `source ${scriptFor('fish')}; complete -C '${line}'`,
  ]);
  return answer
    .split('\n')
    .map((row) => row.split('\t')[0] ?? '')
    .filter((word) => word !== '');
}
