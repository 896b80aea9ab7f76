import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { eventually } from './eventually.ts';
import { freePorts } from './ports.ts';
import { killAll, processesWith, run } from './processes.ts';

/** Prepares a run of `tserf dev` for a user without OpenSSH, whose directories are all in one. */
export async function devSandbox() {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-'));
  const home = join(dir, 'home');
  mkdirSync(home);
  writeFileSync(join(dir, 'ssh-keygen'), '#!/bin/sh\nexit 127', { mode: 0o755 });
  const hasNoProcesses = () =>
    eventually(() => expect(processesWith(home)).toEqual([]), { withinMs: 30_000 });
  onTestFinished(async () => {
    await killAll();
    await hasNoProcesses();
    rmSync(dir, { recursive: true });
  });
  const port = await freePorts(7);
  const env = {
    PATH: `${dir}:${process.env['PATH']}`,
    HOME: home,
    TMPDIR: home,
    XDG_STATE_HOME: home,
    XDG_CACHE_HOME: dir,
    SSH_AUTH_SOCK: '',
  };
  return {
    /** For the test's own files. */
    dir,
    env,
    flags: [`-gossip-port=${port}`, `-rpc-port=${port + 3}`, `-http-port=${port + 6}`],
    /** Runs a command after the line that `output` tells the user to run first. */
    inSecondTerminal(output: string, command: string) {
      const [, setup] = /first run: +(.*\/env)/.exec(output) ?? [];
      return run('sh', ['-c', `cd / && ${setup} && ${command}`], { ...env, PATH: '/usr/bin:/bin' });
    },
    async expectNothingLeft() {
      await hasNoProcesses();
      await eventually(() => expect(readdirSync(home)).toEqual([]), { withinMs: 30_000 });
    },
  };
}
