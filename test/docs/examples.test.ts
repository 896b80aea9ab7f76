// @module-tag nightly
// @module-tag serial
// @module-tag needs/bind
// @module-tag needs/caches
// @module-tag needs/docker
// @module-tag needs/haproxy
// @module-tag needs/nginx
// @module-tag needs/prometheus
import { existsSync, mkdtempSync, readdirSync, readlinkSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { blocksOf, root } from '../harness/pages.ts';
import { killAll, Running } from '../harness/processes.ts';

const examples = readdirSync(join(root, 'examples'))
  .filter((name) => existsSync(join(root, 'examples', name, 'run.mjs')))
  // These run until Ctrl-C, so test/dashboard/http-api.test.ts and demo.test.ts cover them.
  .filter((name) => name !== 'dashboard' && name !== 'demo');

let dir: string;
beforeAll(() => {
  // Keep the name short, because socket paths are limited to about a hundred characters.
  dir = mkdtempSync(join(tmpdir(), 'x-'));
});
afterAll(async () => {
  await killAll();
  rmSync(dir, { recursive: true, force: true });
});

describe.concurrent.each(examples)('the example %s', (name) => {
  test('prints what its page shows, and leaves nothing behind', async () => {
    const [command, output] = blocksOf(`examples/${name}/README.md`);
    expect(command?.text).toBe(`npm run example ${name}\n`);
    const disk = mkdtempSync(join(dir, 'x-'));

    const example = start(name, disk);
    const code = await example.exited;

    const { stdout, stderr } = example;
    expect(code, stdout + stderr).toBe(0);
    expect(stdout).toMatch(asPattern(output?.text ?? ''));
    await expectNothingLeft(disk);
  });
});

test('Ctrl-C stops everything that an example has started', async () => {
  const disk = mkdtempSync(join(dir, 'x-'));
  const example = start('load-balancer', disk);
  await example.printed(/web-4 has joined/, 60_000);
  expect(processesIn(disk)).not.toEqual([]);

  example.signal('SIGINT');
  await example.exited;

  await expectNothingLeft(disk);
});

function start(name: string, disk: string): Running {
  const file = join(root, 'examples', name, 'run.mjs');
  return new Running(process.execPath, [file], { TMPDIR: disk });
}

/**
 * Builds a pattern that matches these lines in order. A `…` line matches any number of lines.
 * Standalone numbers may differ, except for 0, so that "0 failed" is enforced.
 */
function asPattern(output: string): RegExp {
  const lines = output
    .trimEnd()
    .split('\n')
    .map((line) =>
      line === '…'
        ? '[^]*'
        : `${line.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replace(/(?<= )[1-9]\d*(\\\.\d+)?(?= |$)/g, '[\\d.]+')}\n`,
    );
  return new RegExp(lines.join(''));
}

async function expectNothingLeft(disk: string): Promise<void> {
  expect(readdirSync(disk)).toEqual([]);
  // A killed process lingers until it is next scheduled, which can take a while on a busy machine.
  await eventually(() => expect(processesIn(disk)).toEqual([]), { withinMs: 10_000 });
}

/** Lists the processes whose working directory is in `disk`, even if it has been deleted. */
function processesIn(disk: string): string[] {
  return readdirSync('/proc').filter((pid) => {
    try {
      return /^\d+$/.test(pid) && readlinkSync(`/proc/${pid}/cwd`).startsWith(disk);
    } catch {
      return false; // The process has exited.
    }
  });
}
