// @module-tag ci
// @module-tag needs/serf
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Agent } from '../../harness/agents.ts';
import { killAll } from '../../harness/processes.ts';
import { end, kinds, serf } from './same-output.ts';
import { startPair } from './stage.ts';

const quick = ['-profile=local'];

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-clusters-'));
});
afterAll(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

describe('tserf agents exit like Serf agents on', () => {
  const leaving = JSON.stringify({ leave_on_terminate: true });
  const staying = JSON.stringify({ skip_leave_on_interrupt: true });
  test.concurrent.each<[string, readonly NodeJS.Signals[], string | undefined]>([
    ['SIGINT', ['SIGINT'], undefined],
    ['SIGTERM', ['SIGTERM'], undefined],
    ['SIGTERM with leave_on_terminate', ['SIGTERM'], leaving],
    ['SIGINT with skip_leave_on_interrupt', ['SIGINT'], staying],
    ['SIGINT twice', ['SIGINT', 'SIGINT'], undefined],
    ['SIGINT, then SIGTERM', ['SIGINT', 'SIGTERM'], undefined],
  ])('%s', async (title, signals, config) => {
    const file = join(dir, `${title}.json`);
    if (config !== undefined) writeFileSync(file, config);
    const flags = [...quick, ...(config === undefined ? [] : [`-config-file=${file}`])];
    const pair = await startPair(serf, 'ending', { flags });
    // A lone tserf agent leaves immediately, so a second signal would arrive too late.
    const peer = signals.length > 1 && (await Agent.start(serf, { node: 'peer', flags }));
    if (peer) for (const kind of kinds) await pair[kind].join(peer);
    const ends = await Promise.all(
      kinds.map(async (kind) => {
        const { process } = pair[kind];
        // The banner ends with an empty line, which may arrive separately.
        await process.printed(/as it occurs:\n\n/);
        const started = process.stdout.length;
        for (const signal of signals) {
          process.signal(signal);
          if (signals.length > 1) await process.printed(/Gracefully shutting down agent/);
        }
        const { code, stdout, stderr } = await end(process);
        // Ignores log lines. As it exits, Serf may print an empty line among them, or end none.
        const printed = stdout.slice(started).replace(/^( {4}\d{4}\/.*\n?|\n)/gm, '');
        return { code, printed, stderr, signal: process.child.signalCode };
      }),
    );
    expect(ends[1]).toEqual(ends[0]);
  });
});
