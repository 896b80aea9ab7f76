import { fork } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { delimiter, dirname, extname } from 'node:path';
import { createInterface } from 'node:readline';
import type { MemberRecord } from '@tserf/client';
import { showValue } from '@tserf/command';
import { after, errorCode, within } from '@tserf/core/internal';
import type { StartDevAgent } from './cluster.js';
import { type AgentReport, type AgentRequest, STOP_MS } from './protocol.js';
import { binDir } from './temp-dir.js';

/** The file is a sibling both in the sources and in the bundle. */
const program = new URL(`dev-agent${extname(import.meta.url)}`, import.meta.url);

/** Generous, because it only has to catch a plugin that hangs. */
const START_MS = 60_000;

/**
 * Starts an agent in its own process, because Node.js can't unload a plugin's modules, and so that
 * each agent has its own home directory.
 */
export const forkAgent: StartDevAgent = (spec, join, listener) => {
  const { home, dir } = spec;
  mkdirSync(home, { recursive: true });
  // A version manager's `node` may depend on the real home directory, so scripts get this one.
  const PATH = [binDir(dir), dirname(process.execPath), process.env['PATH']].join(delimiter);
  const child = fork(program, {
    env: { ...process.env, PATH, HOME: home, USERPROFILE: home },
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    // Ctrl-C must reach only this process, which then makes the agents leave.
    detached: process.platform !== 'win32',
  });
  for (const input of [child.stdout, child.stderr])
    if (input) createInterface({ input }).on('line', (line) => listener.onLog(showValue(line)));

  // Sending fails only if the process has exited, which `closed` reports.
  const send = (request: AgentRequest) => child.send(request, () => {});
  const closed = new Promise((resolve) => child.once('exit', resolve).once('error', resolve));
  child.once('exit', () => killGroup(child.pid));
  let members: readonly MemberRecord[] = [];
  const started = new Promise<void>((resolve, reject) => {
    child.on('message', (report: AgentReport) => {
      if (report.type === 'started') resolve();
      else if (report.type === 'failed') reject(new Error(report.reason));
      else if (report.type === 'members') members = report.members;
      else if (report.type === 'notice') listener.onLine('note', report.details);
      else if (report.type === 'event') listener.onLine(report.what, report.details);
    });
    child.once('error', reject);
    const timedOut = new Error(`${spec.name} has not started in a minute. Does a plugin hang?`);
    const timer = after(START_MS, () => reject(timedOut));
    void closed.then(timer.cancel);
    const exited = `${spec.name} exited while starting. Does a plugin end the process when it is loaded?`;
    child.once('disconnect', () => reject(new Error(exited)));
  });
  send({ type: 'start', spec, join });

  return {
    started,
    closed,
    members: () => members,
    async stop(how) {
      send({ type: how });
      await within(STOP_MS, closed, undefined);
      child.kill('SIGKILL');
      await closed;
    },
  };
};

/** Kills the processes that an agent's plugins have left running. */
function killGroup(pid: number | undefined): void {
  if (pid === undefined || process.platform === 'win32') return;
  try {
    process.kill(-pid, 'SIGKILL');
  } catch (error) {
    // macOS returns EPERM for a group of zombies.
    if (errorCode(error) !== 'ESRCH' && errorCode(error) !== 'EPERM') throw error;
  }
}
