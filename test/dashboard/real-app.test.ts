// @module-tag nightly
// @module-tag serial
// @module-tag needs/chromium
// @module-tag needs/docker
// One page stays open while an operator works with real apps, and runs the commands that it offers.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Agent, tserf } from '../harness/agents.ts';
import { docker } from '../harness/docker.ts';
import { buildShellImage, shellImage } from '../harness/docker-images.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, Running, run } from '../harness/processes.ts';
import { click, expectText, withChromium } from './tabs.ts';

const newTab = withChromium('--no-proxy-server');
const dir = mkdtempSync(join(tmpdir(), 'tserf-real-app-'));
/** A container on `web-1`. The other app, `notes`, is a directory on every node. */
const shop = `shop-${process.pid}`;
const agents = new Map<string, Agent>();
let image: string;
let ports: { readonly page: number; readonly shop: number };

beforeAll(async () => {
  buildShellImage();
  const registry = `127.0.0.1:${await freePort()}`;
  ports = { page: await freePort(), shop: await freePort() };
  image = `${registry}/${shop}`;
  const storage = `{ filesystem: { rootdirectory: ${join(dir, 'registry')} } }`;
  const config = `{ version: 0.1, log: { level: error }, storage: ${storage}, http: { addr: '${registry}' } }`;
  writeFileSync(join(dir, 'registry.yml'), config);
  new Running('docker-registry', ['serve', join(dir, 'registry.yml')]);
  await eventually(async () => expect((await fetch(`http://${registry}/v2/`)).ok).toBe(true), {
    withinMs: 60_000,
  });
  for (const version of ['1', '2']) {
    const script = `sleep 3; mkdir -p /www; echo ${version} > /www/index.html; exec httpd -f -p 80 -h /www`;
    const build = docker('create', '--entrypoint', 'sh', shellImage, '-c', script);
    docker('commit', build, `${image}:${version}`);
    docker('rm', build);
    docker('push', `${image}:${version}`);
  }
  for (const node of ['web-1', 'web-2', 'web-3']) await startAgent(node);
});

afterAll(async () => {
  await killAll();
  docker('rm', '-f', shop);
  docker('image', 'rm', '-f', ...docker('image', 'ls', '-q', image).split('\n'));
  rmSync(dir, { recursive: true });
});

async function startAgent(node: string): Promise<void> {
  const container = {
    image,
    docker_options: `--init -p 127.0.0.1:${ports.shop}:80`,
    health: { http: `http://127.0.0.1:${ports.shop}/`, every: '1s' },
    healthy_for: '1s',
  };
  const notes = { dir: join(dir, node, 'notes'), health: 'true', healthy_for: '1s' };
  const isFirst = node === 'web-1';
  const apps = { notes, ...(isFirst && { [shop]: container }) };
  const settings = {
    data_dir: join(dir, node, 'data'),
    handlers: [{ use: '@tserf/handlers/deploy', with: { unsigned: true, apps } }],
    ...(isFirst && { http_addr: `127.0.0.1:${ports.page}` }),
  };
  const file = join(dir, `${node}.json`);
  writeFileSync(file, JSON.stringify(settings));
  const peer = [...agents].find(([name]) => name !== node)?.[1];
  const agent = await Agent.start(tserf, { node, flags: [`-config-file=${file}`] });
  agents.set(node, agent);
  if (peer !== undefined) await agent.join(peer);
}

/** Runs a command line as it would be pasted into a shell. */
function shell(line: string, node = 'web-1') {
  const program = [tserf.command, ...tserf.before].map((word) => `'${word}'`).join(' ');
  const env = { SERF_RPC_ADDR: agents.get(node)?.rpc };
  return run('sh', ['-c', `tserf() { ${program} "$@"; }; ${line}`], env);
}

async function succeeds(line: string): Promise<string> {
  const { code, stdout, stderr } = await shell(line);
  expect(code, `${line}\n${stdout}${stderr}`).toBe(0);
  return stdout;
}

/** Runs the command that a button offers. */
async function runOffer(page: Page, button: string): Promise<void> {
  await click(page, button);
  const line = await page.locator('dialog .command').innerText();
  await page.keyboard.press('Escape');
  await succeeds(line);
}

async function open(view: string): Promise<Page> {
  const page = await newTab();
  await page.goto(`http://127.0.0.1:${ports.page}/#/${view}`);
  await page.locator('h1').waitFor();
  return page;
}

/** Returns a function that lists the headlines that the page has shown since this call. */
async function recordHeadlines(page: Page): Promise<() => Promise<string>> {
  await page.evaluate(`{
    window.headlines = new Set();
    const note = () => headlines.add(document.querySelector('h1')?.innerText.replace(/\\s+/g, ' '));
    new MutationObserver(note).observe(document.body, { subtree: true, childList: true, characterData: true });
  }`);
  return () => page.evaluate(`[...headlines].join('\\n')`);
}

const served = async () => (await (await fetch(`http://127.0.0.1:${ports.shop}/`)).text()).trim();

function notesRelease(version: string): string {
  const source = join(dir, `notes-${version}`);
  mkdirSync(source);
  writeFileSync(join(source, 'version'), version);
  return `tserf deploy notes ${version} ${source}`;
}

test("a stop, a start and the agent's restart are no outage, and the offered commands work", async () => {
  await succeeds(`tserf deploy ${shop} 1 && tserf deploy ${shop} 2`);
  const overview = await open('overview');
  const releases = await open('releases');
  await expectText(overview.locator('h1')).toBe(`${shop} is up; notes is not deployed.`);
  const headlines = await recordHeadlines(overview);

  await succeeds(`tserf deploy stop ${shop}`);
  await expectText(releases.locator('h1')).toBe(`${shop} is stopped.`);
  await runOffer(releases, 'Start…');
  expect(await served()).toBe('2');

  await succeeds(`tserf deploy stop ${shop}`);
  await expectText(releases.locator('h1')).toBe(`${shop} is stopped.`);
  await agents.get('web-1')?.kill();
  await expectText(releases.locator('h1')).toMatch(/has not responded/);
  await startAgent('web-1');
  await expectText(releases.locator('h1')).toBe(`${shop} is stopped.`);
  await runOffer(releases, 'Roll back to 1…');

  expect(await served()).toBe('1');
  await expectText(releases.locator('h1')).toBe('Every node runs the desired version.');
  expect(await headlines()).toContain(`${shop} is starting.`);
  expect(await headlines()).not.toContain('is down');
});

test('the remedies for an app that is down work', async () => {
  await succeeds(`tserf deploy ${shop} 2`);
  const page = await open(`service?name=${shop}`);
  docker('exec', shop, 'rm', '-r', '/www/index.html');
  await expectText(page.locator('.remedies')).toContain('Restart it');

  const lines = await page.locator('.remedies .command').allInnerTexts();
  expect(lines).toHaveLength(3);
  for (const line of lines) await succeeds(line);

  expect(await served()).toBe('1');
});

test('an ordinary rollout is never out of sync, and can be promoted and canceled', async () => {
  await succeeds(notesRelease('1'));
  const page = await open('releases');
  await expectText(page.locator('h1')).toBe('Every node runs the desired version.');
  const headlines = await recordHeadlines(page);

  const promoted = shell(`${notesRelease('2')} -pause-after-canary`);
  await runOffer(page, 'Promote…');
  expect((await promoted).code).toBe(0);
  await expectText(page.locator('h1')).toBe('Every node runs the desired version.');
  expect(await headlines()).not.toContain('sync');

  const canceled = shell(`${notesRelease('3')} -pause-after-canary`);
  await expectText(page.locator('h1')).toContain('waiting to be promoted');
  await runOffer(page, 'Cancel the rollout…');
  await canceled;
  await expectText(page.locator('h1')).toContain('was canceled');
});

test('after the death of a coordinator, the page agrees with "deploy status"', async () => {
  await succeeds(notesRelease('4'));
  const page = await open('releases');
  void shell(`${notesRelease('5')} -pause-after-canary`, 'web-3');
  await expectText(page.locator('h1')).toContain('waiting to be promoted');
  const headlines = await recordHeadlines(page);

  await agents.get('web-3')?.kill();

  await expectText(page.getByLabel('notes', { exact: true })).toMatch(
    /4 on 2 nodes No response on 1 node/,
  );
  expect((await shell('tserf deploy status notes')).stdout).toContain('in sync on 2 of 3 nodes');
  expect(await headlines()).toMatch(/web-3 is coordinating a rollout of notes|in sync on \d of 3/);
  expect(await headlines()).not.toContain('Every node');
});
