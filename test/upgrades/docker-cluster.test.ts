// @module-tag nightly
// @module-tag serial
// @module-tag needs/docker
// @module-tag needs/history
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { docker, inside } from '../harness/docker.ts';
import { buildNodeImage } from '../harness/docker-images.ts';
import { eventually } from '../harness/eventually.ts';
import { run } from '../harness/processes.ts';
import { type Clone, releasedClone, thisClone } from '../harness/released.ts';

/* Containers with handlers and no gossip key, which c8ce94a5 allowed. The tests build on each other. */

const name = `upgrade-${process.pid}`;
const [one = '', two = '', three = ''] = ['001', '002', '003'].map((number) => `${name}-${number}`);
const base = `tserf-test/${name}:base`;
const image = `tserf-test/${name}:latest`;
const up = ['cluster', 'up', name, image, '-agent-arg=-config-file=/etc/tserf.yaml'];
const dir = mkdtempSync(join(tmpdir(), 'tserf-docker-upgrade-'));
const builtImages = [base];

let oldClone: Clone;

beforeAll(async () => {
  oldClone = await releasedClone('c8ce94a5');
  buildNodeImage(base);
  await buildImage(oldClone);
  await tserfDocker(oldClone, ...up, '-n=1');
}, 1_800_000);

afterAll(async () => {
  await tserfDocker(thisClone, 'cluster', 'down', name, '-yes', '-timeout=0s');
  docker('image', 'rm', '-f', ...builtImages.reverse());
  rmSync(dir, { recursive: true });
});

test('with the old image, up, scale and heal add nodes without a key', async () => {
  expect(await tserfDocker(thisClone, ...up, '-n=1')).toContain('is unchanged');
  expect(await tserfDocker(thisClone, ...up, '-n=2')).toContain('may run without a gossip key');
  await tserfDocker(thisClone, 'cluster', 'scale', name, '-n=3');
  docker('rm', '-f', '--volumes', two);
  await tserfDocker(thisClone, 'cluster', 'heal', name);

  expect(inside(two, 'tserf version')).toContain(oldClone.version);
  await expectHandled('old', [one, two, three]);
}, 300_000);

test('with the new image, they do so too, even once no original container is left', async () => {
  await buildImage(thisClone);

  docker('rm', '-f', '--volumes', one);
  await tserfDocker(thisClone, 'cluster', 'heal', name);
  await tserfDocker(thisClone, 'cluster', 'scale', name, '-n=1');
  await tserfDocker(thisClone, 'cluster', 'scale', name, '-n=2');
  await tserfDocker(thisClone, ...up, '-n=3');

  expect(inside(one, 'tserf version')).toContain(thisClone.version);
  await expectHandled('new', [one, two, three]);
}, 300_000);

test('-recreate gives the cluster a key, whichever version its image has', async () => {
  for (const clone of [thisClone, oldClone]) {
    await buildImage(clone);

    expect(await tserfDocker(thisClone, ...up, '-n=1', '-recreate')).toContain('is encrypted');

    expect(inside(one, 'tserf keys -list')).toContain('[1/1]');
    expect(docker('inspect', one)).not.toContain('TSERF_TRUSTED_NETWORK');
  }
}, 300_000);

/** Runs a command that must succeed, and returns its messages. */
async function tserfDocker({ tserf }: Clone, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(tserf, ['docker', ...args]);
  expect(code, stdout + stderr).toBe(0);
  return stderr;
}

/** Builds the cluster's image from this version of tserf. */
async function buildImage(clone: Clone): Promise<void> {
  const own = `tserf-test/${name}:${clone.version}`;
  const withHandlers = `${own}-handlers`;
  if (!builtImages.includes(own)) {
    await tserfDocker(clone, 'image', 'build', `-base=${base}`, `-t=${own}`);
    const handlers = "handlers: [{ script: 'cat > /tmp/greeting', on: 'user:hello' }]";
    writeFileSync(join(dir, 'agent.yaml'), handlers);
    writeFileSync(join(dir, 'Dockerfile'), `FROM ${own}\nCOPY agent.yaml /etc/tserf.yaml\n`);
    docker('build', '-q', dir, '-t', withHandlers);
    builtImages.push(own, withHandlers);
  }
  docker('tag', withHandlers, image);
  if (!builtImages.includes(image)) builtImages.push(image);
}

async function expectHandled(greeting: string, nodes: readonly string[]): Promise<void> {
  inside(one, `tserf event hello ${greeting}`);
  await eventually(
    () => {
      for (const node of nodes) expect(inside(node, 'cat /tmp/greeting')).toBe(greeting);
    },
    { withinMs: 60_000, everyMs: 1_000 },
  );
}
