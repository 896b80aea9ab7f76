// @module-tag ci
import { lstatSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { releasedCommits } from '../../tools/release/released-commits.mjs';
import { root } from '../harness/pages.ts';
import { newestReleasedCommit } from '../harness/released.ts';
import { SampleCluster } from './sample-cluster.ts';

/* Runs `tserf config check` on what the released commits have stored. */

async function restored(commit: string, story = 'settled') {
  const cluster = await SampleCluster.create(root);
  onTestFinished(() => cluster.remove());
  cluster.restore(join(root, 'packages/handlers/test/formats/recorded', commit, `${story}.jsonl`));
  const dir = cluster.path('web-1/data');
  const paths = () =>
    readdirSync(dir, { recursive: true, encoding: 'utf8' }).map((path) => join(dir, path));
  const changeTimes = () => [dir, ...paths()].map((path) => [path, lstatSync(path).ctimeMs]);
  return {
    cluster,
    files: paths().filter((path) => lstatSync(path).isFile()),
    async check() {
      const before = changeTimes();
      const args = ['config', 'check', cluster.path('web-1/agent.json')];
      const { code, stderr } = await cluster.spawn('web-1', args);
      expect(changeTimes()).toEqual(before);
      const lines = stderr.split('\n').filter((line) => line.includes(dir));
      return { code, lines };
    },
  };
}

const isStateFile = (path: string) => readFileSync(path, 'utf8').startsWith('{"version":');

test.each(releasedCommits.flatMap((commit) => [`${commit} settled`, `${commit} interrupted`]))(
  'the sample %s passes, unless it has an app that was started only on some nodes',
  async (name) => {
    const [commit = '', story] = name.split(' ');
    const partialStop = expect.stringMatching(/mail was stopped, .* "tserf deploy start mail" or /);

    expect(await (await restored(commit, story)).check()).toEqual(
      name === '58231df8 settled' ? { code: 1, lines: [partialStop] } : { code: 0, lines: [] },
    );
  },
);

test('every state file of deploys and pushes is checked', async () => {
  const { files, check } = await restored(newestReleasedCommit);
  const ofPlugins = files.filter(
    (path) =>
      /\/(deploy|config-push)\/.*(?<!\.schedule|health|check-history)\.json$/.test(path) &&
      isStateFile(path),
  );
  for (const path of ofPlugins) writeFileSync(path, '{"version":99,"tserf":"99.0.0","data":[]}');

  const { code, lines } = await check();

  expect(code).toBe(1);
  expect(lines.map((line) => line.split(': ')[0]).sort()).toEqual(ofPlugins.sort());
  expect(lines.join('\n')).toMatch(/secrets-shop.json: this version cannot use it/);
});

test('damage to every file fails nothing, and is left as it is', async () => {
  const { files, check } = await restored('f5dd0d67');
  const cut = (path: string) => writeFileSync(path, readFileSync(path).subarray(0, -5));

  for (const path of files.filter((each) => each.includes('/content/'))) cut(path);
  expect((await check()).code).toBe(0);

  for (const path of files) cut(path);
  const { code, lines } = await check();
  expect(code).toBe(0);
  expect(lines.join('\n')).toMatch(/specs.json: it is not valid JSON/);
});

test.each([
  ['58231df8', 1],
  ['c8ce94a5', 0],
])(
  'if the signer of what %s stored has an expiry, the check exits with %i',
  async (commit, code) => {
    const { cluster, check } = await restored(commit);
    const path = cluster.path('web-1/etc/operators');
    const operators = readFileSync(path, 'utf8');
    writeFileSync(path, operators.replaceAll('namespaces=', 'valid-before="21000101",$&'));

    const result = await check();

    expect(result.code).toBe(code);
    if (code === 0) return;
    const commands = result.lines.map((line) => line.split("doesn't expire: ")[1]);
    expect(commands).toEqual(
      expect.arrayContaining([
        'tserf deploy blog 1, then tserf deploy stop blog',
        'tserf deploy api 1 SOURCE, then tserf deploy api 2 SOURCE -to name=web-2',
        'tserf deploy mail 1, then tserf deploy mail 2 -to name=web-2',
        'tserf secret set shop TOKEN',
        expect.stringMatching(/^tserf push SOURCE -path=\/etc\/motd /),
        expect.stringMatching(/^tserf operators sign/),
      ]),
    );
    expect(commands.join()).not.toContain('forget');
  },
);
