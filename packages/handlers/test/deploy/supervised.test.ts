// The real systemd units are tested in test/apps/systemd.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { optionsSchema } from '../../src/deploy/app/options.js';
import { reviewApps } from '../../src/deploy/app/review.js';
import { failureOutput } from '../../src/deploy/supervised/journal.js';
import { failureOf } from '../../src/deploy/supervised/unit-result.js';
import { commandScript } from '../../src/deploy/supervised/units.js';
import { testDir } from '../shared/files.js';

const appsOf = (apps: object) => optionsSchema.parse({ apps }).apps;
const here = { isForOtherHost: false };

test("without systemd, 'run' is refused with a pointer to hooks, unless the file is for another machine", () => {
  const apps = appsOf({ notes: { run: './notes' } });

  expect(reviewApps(apps, here, false).problems).toEqual([
    { path: ['apps', 'notes'], message: expect.stringMatching(/needs systemd.*'after'/) },
  ]);
  expect(reviewApps(apps, here, true).problems).toEqual([]);
  expect(reviewApps(apps, { isForOtherHost: true }, false).problems).toEqual([]);
});

test("a note says that the service of an app with `dir` doesn't get its `env`", () => {
  const apps = appsOf({ site: { dir: '/srv/site', env: { A: 'b' } } });

  expect(reviewApps(apps, here, true).notes).toEqual([expect.stringContaining("its 'env'")]);
});

test('a note says that without `after`, the old release may pass the health check', () => {
  const site = { dir: '/srv/site', health: 'http://127.0.0.1:8000/' };

  expect(reviewApps(appsOf({ site }), here, true).notes).toEqual([
    expect.stringContaining("no 'after' hook"),
  ]);
});

test("a note lists the apps that get the agent's permissions", () => {
  const apps = appsOf({
    supervised: { run: './x', build: 'make' },
    site: { dir: '/srv/site' },
    hooked: { dir: '/srv/hooked', before: './migrate' },
    boxed: { image: 'boxed' },
  });

  expect(reviewApps(apps, here, true).notes).toEqual([
    expect.stringContaining("the commands of hooked run as the agent's user"),
    expect.stringContaining('boxed runs in Docker'),
  ]);
});

test("a variable's value is never run as a command", () => {
  const value = `it's "$(touch x)" \`id\` \\ \n$HOME`;
  const script = commandScript('printf %s "$VALUE"; ls', testDir(), { VALUE: value });

  expect(execFileSync('sh', ['-c', script], { encoding: 'utf8' })).toBe(value);
});

test('any failing line fails a multiline command', () => {
  const script = commandScript('false\necho done', testDir(), {});

  expect(() => execFileSync('sh', ['-c', script])).toThrow();
});

test('a crash loop shows the output of a single crash of the new release', () => {
  const crash = ['Error: no database', '* unit: Main process exited, status=1/FAILURE'];
  const restart = ['* unit: Scheduled restart job', '* Stopped unit', '* Started unit'];
  const old = ['* Started unit', 'old output', '* unit: Main process exited, status=143'];
  const outputOf = (lines: string[]) =>
    failureOutput(
      lines.map((line) => ({
        atMs: 0,
        text: line.replace('* ', ''),
        isFromSystemd: line.startsWith('*'),
      })),
    );

  expect(outputOf([...old, '* Started unit', ...crash, ...restart, ...crash, ...restart])).toEqual([
    'Error: no database',
    'Main process exited, status=1/FAILURE',
  ]);
  expect(outputOf([...old, '* Started unit', 'listening'])).toEqual(['listening']);
});

test("apps have all of the agent's restrictions", () => {
  const restrictionsOf = (file: string) =>
    readFileSync(new URL(`../../../cli/systemd/${file}`, import.meta.url), 'utf8').match(
      /^(NoNew|Protect(?!System)|Restrict|Lock|Private|SystemCall).*/gm,
    ) ?? [`none in ${file}`];

  expect(restrictionsOf('tserf-app-.service.d/10-sandbox.conf')).toEqual(
    expect.arrayContaining(restrictionsOf('tserf.service')),
  );
});

test.each([
  ['Result=oom-kill ExecMainStatus=15', false, 'out of memory'],
  ['Result=exit-code ExecMainStatus=137', true, 'out of memory'],
  ['Result=signal ExecMainStatus=9', true, 'out of memory'],
  ['Result=exit-code ExecMainStatus=137', false, 'exit status 137'],
  ['Result=exit-code ExecMainStatus=1', true, 'exit status 1, while the node ran out of memory'],
  ['Result=success ExecMainStatus=0', false, 'stopped before it finished'],
  ['', false, 'stopped before it finished'],
])('the result %j, with an OOM kill: %s, is reported as %j', (line, hasOomKill, text) => {
  expect(failureOf(line, 1_000, hasOomKill)?.text).toBe(text);
});
