// @module-tag ci
// @module-tag needs/chromium
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { Agent, call, tserf } from '../harness/agents.ts';
import { freePort } from '../harness/ports.ts';
import { killAll } from '../harness/processes.ts';
import { click, expectText, withChromium } from './tabs.ts';

const newTab = withChromium(
  '--host-resolver-rules=MAP evil.example 127.0.0.1',
  '--no-proxy-server',
);
afterEach(killAll);

/** Starts an agent that serves the dashboard. By default, local clients have full access. */
async function startAgent(node: string, settings: object = {}, port?: number) {
  port ??= await freePort();
  const dir = mkdtempSync(join(tmpdir(), 'tserf-browser-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = join(dir, 'agent.json');
  writeFileSync(file, JSON.stringify({ http_addr: `127.0.0.1:${port}`, ...settings }));
  const agent = await Agent.start(tserf, { node, flags: [`-config-file=${file}`] });
  return { agent, port, url: `http://127.0.0.1:${port}/` };
}

const linkOf = async ({ rpc }: Agent) =>
  (await call(tserf, 'dashboard', `-rpc-addr=${rpc}`)).stdout.trim();

test('a node with a hostile name joins, acks, responds, shows its log and leaves', async () => {
  const hostile = '<img/src=x>?#%';
  const { agent, url } = await startAgent('one');
  const other = await startAgent(hostile, {
    event_handlers: ['query:echo=cat'],
    disable_log_sharing: false,
  });
  const page = await newTab();
  await page.goto(url);
  await expectText(page.locator('h1')).toBe('This agent has no peers yet.');

  await other.agent.join(agent);
  await expectText(page.locator('h1')).toBe('All 2 nodes are up.');

  await page.keyboard.press('2');
  await click(page, 'Send a test message');
  await expectText(page.locator('h1')).toMatch(/^The last message reached all 2 nodes within \d/);

  await page.keyboard.press('5');
  await page.getByLabel('Name').fill('echo');
  await page.getByLabel('Payload').fill('<b>hello</b>');
  await click(page, 'Send query');
  await expectText(page.locator('tbody')).toContain(`${hostile} <b>hello</b>`);

  await click(page, 'Event');
  await page.getByLabel('Name').fill('greet');
  await page.getByLabel('To').fill('one');
  await expectText(page.locator('.command')).toBe('tserf event -to name=one greet');
  await click(page, 'Send event…');
  await click(page, 'Send to 1 node');
  await expectText(page.locator('tbody')).toMatch(/^one received/);

  await page.getByRole('link', { name: 'Overview' }).click();
  await page.locator('[data-row]', { hasText: hostile }).click();
  await expectText(page.locator('.node-view')).toMatch(/Handlers .*cat idle 1 0/);
  await other.agent.leave();
  await expectText(page.locator('h1')).toContain(`${hostile} left the cluster`);
});

test('the page keeps its data when the agent is unreachable, and recovers automatically', async () => {
  const { agent, url, port } = await startAgent('one');
  const page = await newTab();
  await page.goto(url);
  await expectText(page.locator('.source')).toBe('Live from one');

  agent.freeze();
  await expectText(page.locator('h1')).toMatch(
    /^The agent on one has not responded for \d+ seconds/,
  );
  await expectText(page.locator('.stale [data-row]')).toBe('one');

  await agent.kill();
  await startAgent('two', {}, port);
  await expectText(page.locator('[data-row]')).toBe('two');
  expect(await page.locator('.stale').count()).toBe(0);
});

test('the page asks for a token, and keeps it across a reload', async () => {
  const secret = 'a-long-secret-for-this-test';
  const { url } = await startAgent('one', { rpc_auth: secret });
  const page = await newTab();
  await page.goto(url);

  await page.getByLabel('Token').fill('wrong');
  await click(page, 'Sign in');
  await expectText(page.getByRole('alert')).toContain('does not accept this token');
  await page.getByLabel('Token').fill(secret);
  await click(page, 'Sign in');
  await page.reload();

  await expectText(page.locator('.source')).toBe('Live from one');
});

test('the link from "tserf dashboard" grants send access, and its token is removed from the URL', async () => {
  const { agent, url } = await startAgent('one', { rpc_anonymous: 'read' });
  const page = await newTab();
  await page.goto(`${url}#/query`);
  await expectText(page.locator('form')).toContain('This action is not allowed.');

  const link = await linkOf(agent);
  await page.goto(link);
  await page.waitForURL(new URL('#/overview', link).href);
  await page.keyboard.press('5');
  await page.getByLabel('Name').fill('unknown');
  await click(page, 'Send query');

  await expectText(page.getByLabel('Responses')).toContain('no handler responded');
});

test("after the agent's restart, a page from a link says why, and goes on without its token", async () => {
  const { agent, port } = await startAgent('one', { rpc_anonymous: 'read' });
  const page = await newTab();
  await page.goto(await linkOf(agent));
  await expectText(page.locator('.source')).toBe('Live from one');

  await agent.kill();
  await startAgent('one', { rpc_anonymous: 'read' }, port);

  await expectText(page.getByRole('alert')).toContain('ends when the agent restarts');
  await click(page, 'Continue without a token');
  await expectText(page.locator('.source')).toBe('Live from one');
});

test.skipIf(process.platform === 'darwin')(
  'each link has its own origin, and a token that does not reveal the key',
  async () => {
    const { agent } = await startAgent('one', { rpc_anonymous: 'read' });

    const first = new URL(await linkOf(agent));
    const second = new URL(await linkOf(agent));

    expect(first.origin).not.toBe(second.origin);
    const token = first.hash.replace('#token=', '-rpc-auth=');
    const keys = await call(tserf, 'keys', '-list', `-rpc-addr=${agent.rpc}`, token);
    expect(keys.stdout + keys.stderr).toContain("lacks the permission 'keys'");
  },
);

test('a page from another origin cannot read data, send commands or frame the dashboard', async () => {
  const { url, port } = await startAgent('victim');
  const body = (name: string) => `'{"name":"${name}"}'`;
  const post = (name: string) =>
    `{ method: 'POST', headers: { 'content-type': 'application/json' }, body: ${body(name)} }`;
  const attack = `
    <iframe name="framed" src="${url}"></iframe>
    <form method="post" enctype="text/plain" action="${url}api/event"><input name='{"name":"attack","payload":"' value='"}'><button>Win</button></form>
    <script>
      const attempts = Promise.allSettled([
        fetch('${url}api/state'),
        fetch('${url}api/event', ${post('attack')}),
        fetch('${url}api/event', { method: 'POST', mode: 'no-cors', body: new Blob([${body('attack')}]) }),
        new Promise((onopen, onerror) => Object.assign(new EventSource('${url}api/changes'), { onopen, onerror })),
      ]).then((all) => all.map(({ status }) => status));
    </script>`;
  const evilPort = await freePort();
  const site = createServer((_, response) =>
    response.setHeader('content-type', 'text/html').end(attack),
  );
  await once(site.listen(evilPort, '127.0.0.1'), 'listening');
  onTestFinished(() => site.close().closeAllConnections());
  const page = await newTab();

  for (const host of ['evil.example', '127.0.0.1']) {
    await page.goto(`http://${host}:${evilPort}/`);
    expect(await page.evaluate('attempts')).toEqual(Array(4).fill('rejected'));
    expect(page.frames().at(-1)?.url()).toMatch(/^chrome-error:/);
    await click(page, 'Win');
    await page.getByText('cross-site requests are not allowed').waitFor();
  }

  // Simulate DNS rebinding, where the attacker's script runs on a hostname that now resolves to the
  // agent.
  const successesOn = async (origin: string, name: string) => {
    await page.goto(origin);
    return page.evaluate<boolean[]>(
      `Promise.all([fetch('api/state'), fetch('api/event', ${post(name)})]).then((all) => all.map(({ ok }) => ok))`,
    );
  };
  expect(await successesOn(`http://evil.example:${port}/`, 'attack')).toEqual([false, false]);
  expect(await successesOn(url, 'friend')).toEqual([true, true]);

  await page.goto(`${url}#/timeline?kinds=event`);
  await expectText(page.locator('.entries')).toContain('friend');
  expect(await page.locator('.entries').textContent()).not.toContain('attack');
});
