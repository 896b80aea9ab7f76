// @module-tag nightly
// @module-tag needs/debian-servers
// See docs/reference/app-runtime.md, "Dependencies". The tests build on each other.

import { expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { shop, soon, useAppServer } from './app-server.ts';

const entry = { drain: '1ms', healthy_for: '1ms', keep: 2 };
const { sh } = useAppServer([
  { use: '@tserf/handlers/deploy', with: { apps: { shop: entry, blog: entry } } },
]);

const current = `${shop}/control/current`;
const skipped = "web-1: skipped 'install'";

/** Each run leaves a unique ID. Files in its HOME make it fail, wait, or install something broken. */
const install = {
  run: `echo sees $(find . ../next -type f 2>/dev/null | sort) "[$TOKEN] [$DEPLOY_VERSION$PORT]"
    mkdir -p deps/lib
    cat /proc/sys/kernel/random/uuid > deps/lib/id
    test ! -e ~/fail
    test ! -e ~/broken || touch deps/lib/broken
    while [ -e ~/wait ]; do cp deps/lib/id ~/waiting; sleep 0.1; done`,
  inputs: ['lock', 'patches'],
};

function deploy(args: string, options = {}): Promise<string> {
  const run = 'cat deps/lib/id; test ! -e deps/lib/broken; exec sleep infinity';
  const definition = { install, run, ...options };
  return sh(`echo '${JSON.stringify(definition)}' > app/tserf.yaml
    date +%N > app/code; tserf deploy ${args} ./app`);
}

const runningId = () => sh(`cat ${current}/deps/lib/id`);
const results = async () => (await sh(`ls ${shop}/releases`)).match(/^__install-/gm) ?? [];

test('it sees its inputs and the secrets, but no other file and no version', async () => {
  await sh(`mkdir -p app/patches; touch app/lock app/locked app/patches/one
    echo first-secret | tserf secret set shop TOKEN -new-recipients=accept`);

  expect(await deploy('shop next')).toContain("ran 'install', because the node has no result");

  expect(await sh('journalctl -o cat -t tserf-app-job-install@shop')).toBe(
    'sees ./lock ./patches/one [first-secret] []',
  );
  expect(await sh('tserf logs shop -process=install')).toMatch(/sees(?!.*first-secret)/);
});

test('it is skipped for other code and other secrets, but not for another app', async () => {
  const id = await runningId();
  await sh('echo second-secret | tserf secret set shop TOKEN -no-restart');

  expect(await deploy('shop 2')).toContain(skipped);

  expect(await runningId()).toBe(id);
  expect(await deploy('blog 1')).toContain("ran 'install'");
});

test('no later command can alter the result, though a build can add to its own release', async () => {
  const id = await runningId();
  const attack = `for id in ../__install-*/deps/lib/id; do
      if echo x >> $id || rm $id || ln $id alias || ln $id ~/alias; then exit 1; fi
    done`;
  const run = `${attack}; exec sleep infinity`;

  await deploy('shop 3', { build: `${attack}; mkdir deps/.cache`, migrate: attack, run });
  await deploy('shop 4', { install: { ...install, run: `${attack}; ${install.run}` } });

  await sh('tserf deploy rollback shop 3; tserf deploy status shop -verify');
  expect(await runningId()).toBe(id);
});

test("a failure blames 'inputs' only for a file that the release has", async () => {
  const reading = (file: string) =>
    deploy('shop reads', { install: { ...install, run: `cat ${file}` } }).catch(String);

  expect(await reading('locked')).toContain("locked is in the release, but 'install' sees only");
  expect(await reading('libpq-fe.h')).toMatch(/'install' failed \(exit status 1\)/);
});

test('a failed run is deleted, and the result of one whose build has failed is not reused', async () => {
  const before = await results();
  await sh(`touch app/patches/two ${shop}/cache/fail`);
  await expect(deploy('shop 5')).rejects.toThrow("'install' failed (exit status 1)");
  expect(await results()).toEqual(before);
  await sh(`rm ${shop}/cache/fail`);

  await expect(deploy('shop 5', { build: 'false' })).rejects.toThrow('because patches changed');

  expect(await deploy('shop 5')).toContain('because patches changed');
});

test('a run that ends without its agent is not reused', async () => {
  await sh(`echo 6 > app/lock; touch ${shop}/cache/wait`);
  const deploying = deploy('shop 6').catch(String);
  const id = await eventually(() => sh(`grep . ${shop}/cache/waiting`), soon);

  await sh(`systemctl kill -s KILL tserf; rm ${shop}/cache/wait`);
  await deploying;
  await eventually(() => sh('tserf deploy shop 6 ./app'), { ...soon, withinMs: 120_000 });

  expect(await runningId()).not.toBe(id);
});

test('-reinstall runs it again, but a repair of that release does not', async () => {
  await expect(deploy('shop -reinstall 6')).rejects.toThrow('needs a new version');
  await expect(deploy('shop -reinstall 7', { install: undefined })).rejects.toThrow("no 'install'");

  expect(await deploy('shop -reinstall 7')).toContain('because the deploy has -reinstall');

  const id = await runningId();
  expect(await sh(`rm ${current}/code; tserf deploy restart shop`)).toContain(skipped);
  expect(await runningId()).toBe(id);
});

test('the result of a -reinstall that has failed or was rolled back is not reused', async () => {
  const id = await runningId();
  await sh(`touch ${shop}/cache/broken`);
  await expect(deploy('shop -reinstall broken')).rejects.toThrow('keeps exiting');
  await sh(`rm ${shop}/cache/broken`);

  expect(await deploy('shop repaired')).toContain(skipped);
  expect(await runningId()).toBe(id);

  await deploy('shop -reinstall regretted');
  await sh('tserf deploy rollback shop repaired');

  expect(await deploy('shop next-try')).toContain(skipped);
  expect(await runningId()).toBe(id);
});

test("only the running release's result is reused", async () => {
  await deploy('shop 7.1', { env: { CC: 'clang' } });

  expect(await deploy('shop 8')).toContain('because env.CC changed');
});

test('results that no release uses are deleted', async () => {
  expect(await deploy('shop 9')).toContain(skipped);

  await eventually(async () => expect(await results()).toHaveLength(1), soon);
});

test('a new release does not get a damaged result, and a rollback repairs it', async () => {
  await sh(`echo damaged > ${current}/deps/lib/id`);

  expect(await deploy('shop 10')).toContain('because its earlier result is damaged');
  await sh('tserf deploy rollback shop 9');

  expect(await runningId()).not.toBe('damaged');
});

test('a lost file is reported by -verify, and repaired', async () => {
  await sh(`rm ${current}/deps/lib/id`);

  await expect(sh('tserf deploy status shop -verify')).rejects.toThrow('is missing');
  expect(await sh('tserf deploy shop 9')).toContain('because its earlier result is damaged');

  await sh('tserf deploy status shop -verify');
  expect(await runningId()).toMatch(/^[\da-f-]+$/);
});

test('the result of a repair that has failed is not reused', async () => {
  const build = 'test ! -e deps/lib/broken';
  await deploy('shop 11', { build });
  await sh(`rm ${current}/deps/lib/id; touch ${shop}/cache/broken`);
  await expect(sh('tserf deploy shop 11')).rejects.toThrow("'build' failed");
  await sh(`rm ${shop}/cache/broken`);

  await eventually(() => sh('tserf deploy shop 11'), soon);

  await sh('tserf deploy status shop -verify');
});

test('a lost result is reported without -verify, and repaired', async () => {
  await sh(`rm -r ${shop}/releases/__install-*`);

  await expect(sh('tserf deploy status shop')).rejects.toThrow(/__install-\S+ is missing/);
  await sh('tserf deploy shop 11; tserf deploy status shop -verify');

  expect(await runningId()).toMatch(/^[\da-f-]+$/);
});

test('removing the app deletes its results', async () => {
  await sh('tserf deploy remove shop -yes');

  expect(await sh(`ls ${shop}/releases`)).toBe('');
});
