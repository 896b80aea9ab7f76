// @module-tag ci
import { type ChildProcess, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { freePort } from '../../../../test/harness/ports.js';
import type { AgentFlags } from '../../src/main/config/flags.js';
import { eventually, local } from '../running.js';

// There are only a few tests here, because each starts a process that compiles from source.

const loader = fileURLToPath(new URL('../../../../tools/run/ts-in-workers.mjs', import.meta.url));
const program = fileURLToPath(new URL('../fixtures/agent-process.ts', import.meta.url));

class AgentProcess {
  readonly #child: ChildProcess;
  readonly ended: Promise<{ readonly code: number | null; readonly signal: string | null }>;
  stdout = '';

  constructor(flags: AgentFlags) {
    this.#child = spawn(
      process.execPath,
      ['--import', loader, '--conditions', '@tserf/source', program, JSON.stringify(flags)],
      { stdio: ['ignore', 'pipe', 'inherit'] },
    );
    this.#child.stdout?.setEncoding('utf8').on('data', (text: string) => (this.stdout += text));
    this.ended = new Promise((resolve) => {
      this.#child.once('close', (code, signal) => resolve({ code, signal }));
    });
  }

  kill(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  until(text: string): Promise<void> {
    return eventually(
      () => this.stdout.includes(text),
      () => `${text} in:\n${this.stdout}`,
    );
  }
}

test.each([
  ['SIGINT', 0, 'interrupt'],
  ['SIGTERM', 1, 'terminated'],
] as const)('%s makes the process exit with code %d', async (signal, code, word) => {
  const agent = new AgentProcess(local('a'));
  await agent.until('Log data will now stream in');

  agent.kill(signal);

  expect(await agent.ended).toEqual({ code, signal: null });
  expect(agent.stdout).toContain(`==> Caught signal: ${word}\n`);
  expect(agent.stdout.endsWith('[INFO] agent: shutdown complete\n')).toBe(true);
});

test('neither SIGHUP nor the signals that Serf ignores terminate the process', async () => {
  const agent = new AgentProcess(local('a'));
  await agent.until('Log data will now stream in');

  agent.kill('SIGUSR1');
  for (const signal of [
    'SIGUSR2',
    'SIGALRM',
    'SIGVTALRM',
    'SIGPROF',
    'SIGIO',
    'SIGPWR',
    'SIGXCPU',
  ] as const) {
    agent.kill(signal);
  }
  agent.kill('SIGHUP');
  // A reload takes several event loop ticks, so log lines may appear between these two.
  await agent.until('==> Reloading configuration...\n');
  await agent.until('    Nothing has changed\n');
  agent.kill('SIGINT');

  expect((await agent.ended).code).toBe(0);
});

test('the exit code is 1 when startup fails', async () => {
  const agent = new AgentProcess({ ...local('a'), join: [`127.0.0.1:${await freePort()}`] });

  expect(await agent.ended).toEqual({ code: 1, signal: null });
  expect(agent.stdout).toContain('connection refused\n\n\n==> No agent could be joined');
});
