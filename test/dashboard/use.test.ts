// @module-tag ci
// @module-tag needs/chromium
import { execFileSync } from 'node:child_process';
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { phone } from './chromium.ts';
import { SampleAgent } from './sample-agent.ts';
import { entry, minutesAgo, pausedCluster, type Sample, sampleCluster } from './sample-cluster.ts';
import { clusterWith } from './sample-faults.ts';
import { click, expectText, overflowPixels, patience, settle, withChromium } from './tabs.ts';

const newTab = withChromium();

async function open(view: string, sample?: Sample) {
  const page = await newTab();
  const agent = await SampleAgent.start(page, sample);
  await page.goto(agent.url(view));
  await page.locator('h1').waitFor();
  return { page, agent };
}

function withStoppedApi(): Sample {
  const sample = clusterWith({});
  const stop = { by: 'ada', atMs: minutesAgo(5) };
  sample.state.services = sample.state.services.map((service) =>
    service.name === 'api' ? { ...service, state: 'stopped', serving: 0, stop } : service,
  );
  for (const { name, sync } of sample.state.resources) if (name === 'api') sync.stop = stop;
  return sample;
}

const rows = (page: Page) => page.locator('[data-row]');

test('the filter accepts names, tags, states and exclusions, and survives a reload', async () => {
  const { page } = await open('overview');

  for (const [filter, names] of Object.entries({
    failed: 'web-7',
    'role=db': 'db-2 db-1 db-3',
    'role=d': '',
    'DB !problem': 'db-1 db-3',
    '"is down"': 'db-2',
  })) {
    await page.getByRole('searchbox').fill(filter);
    await expectText(rows(page)).toBe(names);
  }
  await page.reload();

  await expectText(rows(page)).toBe('db-2');
});

test('the overview shows the versions of tserf only if they differ', async () => {
  const withVersions = (first: string, second: string) =>
    clusterWith({ 'api-1': { tserfVersion: first }, 'api-2': { tserfVersion: second } });

  const uniform = await open('overview?q=api-', withVersions('0.1.0', '0.1.0'));
  await rows(uniform.page).first().waitFor();
  expect(await uniform.page.locator('body').textContent()).not.toMatch(
    /0\.1\.0|different versions/,
  );

  const { page } = await open('overview?q=api-', withVersions('0.1.0', '0.2.0'));
  await page.getByText('The nodes run different versions of tserf.').waitFor();
  await page.locator('tr', { hasText: 'api-2' }).getByText('0.2.0').waitFor();
  await rows(page).getByText('api-2').click();
  await page.getByText('tserf 0.2.0').waitFor();
});

test('the keyboard reaches a node far down in a list of 1,000', async () => {
  const { page } = await open('releases', sampleCluster(1_000));

  await page.keyboard.press('1');
  await click(page, 'Node');
  await page.keyboard.type('/web');
  await expectText(rows(page).first()).toBe('web-1');
  for (let row = 1; row <= 45; row += 1) {
    // The list renders more rows after it has scrolled.
    await rows(page).getByText(`web-${row}`, { exact: true }).waitFor({ state: 'attached' });
    await page.keyboard.press('ArrowDown');
  }
  expect(await rows(page).count()).toBeLessThan(45);
  await page.keyboard.press('Enter');

  await expectText(page.locator('h1')).toMatch(/^web-45 is up/);
});

test('the overview names the tag that failed nodes have in common', async () => {
  const { page, agent } = await open('overview');
  const rack = sampleCluster().state.nodes.filter(({ name }) => /web-[678]/.test(name));

  agent.change({
    nodes: rack.map((node) => ({
      ...node,
      status: 'failed',
      state: 'failed',
      tags: { ...node.tags, rack: 'c 4' },
    })),
    removed: ['db-3'],
  });
  await page.getByRole('link', { name: 'rack=c 4' }).click();

  await expectText(rows(page)).toBe('web-6 web-7 web-8');
});

test('a click on a cell opens its node', async () => {
  const { page } = await open('overview');

  await page
    .locator('.cells')
    .first()
    .click({ position: { x: 82, y: 10 } });

  await expectText(page.locator('h1')).toBe('web-4 is up, but shop 2.8.1 failed.');
});

test("the timeline finds a user's actions and shows why they failed", async () => {
  const { page } = await open('timeline?q=ada+!started');

  await expectText(rows(page)).toBe('11:54 Rollout of api 5.13 failed ada@laptop');
  await expectText(page.getByLabel('Details')).toContain('"discounts" does not exist');
});

test("the timeline filters plugin entries, and a node shows its plugins' metrics", async () => {
  const { page } = await open('timeline');

  await click(page, 'Plugins 2');
  await page.getByRole('searchbox').fill('bucket');
  await expectText(rows(page)).toBe('14:29 backup: Backup of orders failed (db-2)');
  await page.getByLabel('Details').getByRole('link', { name: 'db-2' }).first().click();

  await expectText(page.locator('.metrics tbody')).toBe(
    'backup uploads counter 1,204 backup size_bytes volume=photos gauge 1,288,490,188 backup quota_used gauge 0.973',
  );
});

test('a cluster without resources suggests the command for each rollout kind', async () => {
  const sample = sampleCluster();
  sample.state.resources = [];
  sample.state.kinds = [{ plugin: 'flags', command: 'flag; rm', noun: 'feature flag' }];

  const { page } = await open('releases', sample);

  await expectText(page.locator('main')).toContain("first feature flag tserf 'flag; rm' -help");
});

test.each([
  ['Cancel the rollout…', 'deploy cancel -rollout=rollout- shop', sampleCluster],
  ['Roll back to 5.11…', 'deploy rollback -to role=api api 5.11', sampleCluster],
  ['Start…', 'deploy start api', withStoppedApi],
  ['Roll back to 5.11…', 'deploy rollback -start -to role=api api 5.11', withStoppedApi],
  ['Promote…', 'deploy promote -rollout=rollout- shop', pausedCluster],
])('"%s" shows the command to copy, and sends nothing', async (button, command, sample) => {
  const { page, agent } = await open('releases', sample());

  await click(page, button);

  await expectText(page.locator('dialog code')).toContain(`tserf ${command}`);
  await expectText(page.locator('dialog .buttons')).toBe('Close');
  await click(page, 'Close');
  await expectText(page.locator('dialog')).toBe('');
  expect(agent.posts).toEqual([]);
});

test('a command can be copied, and a failed version gets none that would lack its files', async () => {
  const { page } = await open('releases');
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);

  await click(page, 'Roll back to 5.11…');
  await click(page, 'Copy');
  await page.getByRole('button', { name: 'Copied' }).waitFor();
  await click(page, 'Close');
  await click(page, 'Try 5.13 again…');

  expect(await page.evaluate('navigator.clipboard.readText()')).toBe(
    'tserf deploy rollback -to role=api api 5.11',
  );
  await expectText(page.locator('dialog')).toContain('Repeat the “tserf deploy” command');
  expect(await page.locator('dialog code').count()).toBe(0);
});

test('a stopped app is shown as stopped, and not as serving', async () => {
  const sample = withStoppedApi();
  sample.state.headline = { level: 'warning', text: 'web-1 has a warning.' };
  const { page } = await open('releases', sample);

  await expectText(page.locator('h1')).toBe('api is stopped.');
  await expectText(page.getByLabel('api', { exact: true })).toContain('Stopped by ada');
  await page.getByRole('link', { name: 'Overview' }).click();
  await expectText(page.locator('main')).toContain('web-1 has a warning. All 24 nodes are up.');
});

test('the latest entries drop a result that is corrected, and leave out tag changes', async () => {
  const { page, agent } = await open('overview');
  const stop = (minutes: number, type: 'incomplete' | 'succeeded', fields: object) =>
    entry(minutes, 'release', type, { name: 'blog', action: 'stop', ...fields });
  const tags = [1, 2, 3, 4, 5, 6].map((n) => entry(n / 100, 'node', 'tags', { nodes: ['web-1'] }));
  const latest = () => expectText(page.locator('.latest li', { hasText: 'blog' }));

  agent.change({ entries: [stop(0.2, 'incomplete', { record: 'r-provisional' })] });
  await latest().toContain('incomplete');
  agent.change({ entries: [...tags, stop(0.1, 'succeeded', { corrects: 'r-provisional' })] });

  await latest().toMatch(/^(?!.*incomplete).*blog/);
});

test('a query goes to a list of nodes once, and its answers outlast a visit to one', async () => {
  const { page, agent } = await open('query');
  await page.getByLabel('Name').fill('  ');
  await click(page, 'Send query');
  await page.getByLabel('Name').fill('load');
  await page.getByLabel('To').fill('web-1, web-2,db-{1,2} role=web, down=a,b');

  await page.getByRole('button', { name: 'Send query' }).dblclick();
  await page.locator('tbody a').first().click();
  await page.locator('.node-view').waitFor();
  await page.goBack();

  await expectText(page.getByLabel('Responses')).toContain('on 4 cores');
  const to = { name: 'web-1|web-2|db-{1,2}', role: 'web', down: 'a,b' };
  expect(agent.posts).toEqual([['api/query', { name: 'load', to, payload: '' }]]);
});

test('the releases view explains why a reconciliation has failed or is waiting', async () => {
  const { page } = await open('releases', pausedCluster());

  await expectText(page.getByLabel('api', { exact: true })).toMatch(
    /5\.13 was canceled .* 5\.12 failed on api-4 .* cannot connect to db-2 .* 5\.12 is waiting on api-5/,
  );
});

test('a large rollout counts the nodes that it does not list', async () => {
  const { page } = await open('releases', sampleCluster(1_000));

  await expectText(page.locator('h1')).toContain('688 of 983 nodes have it');
  await expectText(page.getByLabel('shop', { exact: true })).toContain('Done 688 489 not listed');
});

test('an event that the agent rejects shows the reason', async () => {
  const { page, agent } = await open('query');
  agent.failure = 'the event is too large';
  await click(page, 'Event');
  await page.getByLabel('Name').fill('reload');

  await click(page, 'Send event…');
  await page.locator('dialog .primary').click();

  await expectText(page.getByRole('alert')).toBe('The event is too large.');
  expect(agent.posts).toMatchObject([['api/event', { name: 'reload' }]]);
});

test('a hidden tab does not keep the agent busy', async () => {
  const { page, agent } = await open('overview');

  for (const isHidden of [true, false]) {
    await page.evaluate(`
      Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true });
      document.dispatchEvent(new Event('visibilitychange'))`);
    await expect.poll(() => agent.viewers.size, patience).toBe(isHidden ? 0 : 1);
  }
});

test('hostile names, tags and output are treated as plain text in every view and in commands', async () => {
  const hostile = `-"'><img src=x onerror=alert(1)>$(echo run)\\#?&%/${'W'.repeat(80)}`;
  const json = JSON.stringify(sampleCluster())
    .replace(
      /lb-1|web-[47]|shop|2\.8\.1|5\.11|fra1|postgres|ada@|cache-clear|queue-length|discounts|backup|uploads|photos/g,
      (word) => JSON.stringify(hostile + word).slice(1, -1),
    )
    .replace('"tags":{', '"tags":{"__proto__":"a","constructor":"b",');
  const page = await newTab(phone);
  const agent = await SampleAgent.start(page, JSON.parse(json));

  for (const view of [
    'map',
    'timeline?open=entry-190',
    'releases',
    'query',
    'node?name=db-2',
    `service?${new URLSearchParams({ name: `${hostile}postgres` })}`,
    'overview?by=constructor',
  ]) {
    await page.goto(agent.url(view));
    await settle(page);
    await expectText(page.locator('main')).toContain(hostile);
    expect(await page.locator('img').count(), view).toBe(0);
    expect(await overflowPixels(page), view).toBe(0);
  }
  await expectText(page.locator('.groups button')).toBe('no constructor 23, 1 failed b 1');
  await page.locator('.alerts a', { hasText: 'web-7' }).click();

  const command = await page.getByText('tserf retire').textContent();
  const words = execFileSync('sh', ['-c', `printf '%s\n' ${command}`], { encoding: 'utf8' });
  expect(words).toBe(`tserf\nretire\n--\n${hostile}web-7\n`);
});
