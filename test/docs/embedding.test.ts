// @module-tag ci
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { blocksOf, root } from '../harness/pages.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, Running, run } from '../harness/processes.ts';

let home = '';
beforeAll(() => {
  home = mkdtempSync(join(tmpdir(), 'tserf-embedding-'));
  symlinkSync(join(root, 'node_modules'), join(home, 'node_modules'));
});
afterAll(() => rmSync(home, { recursive: true, force: true }));
afterEach(killAll);

const programs = [
  'guides/embedding',
  'guides/embedding-recipes',
  'guides/calls',
  'guides/testing-services',
  'reference/library',
]
  .map((page) => `docs/${page}.md`)
  .flatMap(blocksOf)
  .filter(({ language }) => language === 'ts');

const printed: Readonly<Record<string, RegExp>> = {
  'Start and stop': /api-1 is alive[\s\S]*api-2 is alive|api-2 is alive[\s\S]*api-1 is alive/,
  Members: /changed: web-1 \[ '127\.0\.0\.1:\d+' \]/,
  'Events: broadcast to all members': /^deploy v1\.2\n100$/m,
  'Events for some members': /^invalidate user:42 from cache-1$/m,
  'Requests by name': /^400\nREMOTE_ERROR .*: we don't sell gold$/m,
  'Declare a call': /^800\nNOT_SOLD we don't sell gold\n$/,
  'Call the owner of a key': /^(counter-\d) has counted 1\n\1 has counted 2\n$/,
  'Serve metrics': /^tserf_sent_request_seconds_count\{request="ping"\} 1$/m,
  'Test a partition': /pass 1\n.*fail 0/,
  'Stream a long response': /^order 1\norder 2\norder 3\n$/,
  'Owners: share keys among members': /(^new owners for: \[ '\w+'[\s\S]*){3}/m,
  'Keep long-running work on one instance': /^started\nstopped\n$/,
  'Invalidate a cache on all instances': /^400\n450\n$/,
  'Events during startup': /^member-join 1$/m,
  'Test your handlers': /^deploying v1\.2\n0\.7$/m,
  'Queries: ask all members': /^api-1: .* over 1m$[\s\S]*answered: 1, early: true/m,
  'Round-trip times': /^api-1 is \d+\.\d{3} ms away$/m,
  'Restarts and partitions': /\[ 'api-2', 'api-1' \]/,
  'Iterating over events': /event hello/,
  'Encryption and key rotation': /^1 1$/m,
};

test('the pages have all of these programs', () => {
  expect(programs.map(({ heading }) => heading).sort()).toEqual(Object.keys(printed).sort());
});

test.each(programs)('the program under "$heading" runs as printed', async ({ heading, text }) => {
  const file = join(home, 'try.mts');
  writeFileSync(file, text.replaceAll('9464', String(await freePort())));

  const finished = await run(process.execPath, [file]);

  expect(finished.code, finished.stderr).toBe(0);
  expect(finished.stderr).toBe('');
  expect(finished.stdout).toMatch(printed[heading] ?? /never/);
});

test('two services of the embedding example exchange events and queries, and one sees the other leave', async () => {
  const main = join(root, 'examples/embed/main.ts');
  const first = new Running(process.execPath, [main, 'api-1', '127.0.0.1:0'], {}, 'pipe');
  const [, address = ''] = await first.printed(/api-1 listens on (\S+)/);
  const second = new Running(process.execPath, [main, 'api-2', '127.0.0.1:0', address], {}, 'pipe');

  await first.printed(/member-join api-2/);
  second.child.stdin?.write('hello\n');
  await first.printed(/said: api-2 says hello/);
  first.child.stdin?.write('load\n');
  await first.printed(/api-1 has \d/);
  await first.printed(/api-2 has \d/);
  second.signal('SIGINT');

  expect(await second.exited).toBe(0);
  await first.printed(/member-leave api-2/);
});

test("the quota example's tests pass under node:test, and leave nothing open", async () => {
  const finished = await run(process.execPath, [join(root, 'examples/quota/quota.test.ts')]);

  expect(finished.code, finished.stdout + finished.stderr).toBe(0);
  expect(finished.stdout).toMatch(/pass [1-9]/);
});
