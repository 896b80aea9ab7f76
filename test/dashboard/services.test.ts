// @module-tag ci
// @module-tag needs/chromium
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { SampleAgent } from './sample-agent.ts';
import { minutesAgo, type Sample } from './sample-cluster.ts';
import { clusterWith, failing, hiddenFaults, plannedWork, threeFaults } from './sample-faults.ts';
import { expectText, patience, withChromium } from './tabs.ts';

const newTab = withChromium();

async function open(view: string, sample: Sample) {
  const page = await newTab();
  const agent = await SampleAgent.start(page, sample);
  await page.goto(agent.url(view));
  await page.locator('h1').waitFor();
  return { page, agent };
}

/** Waits for the browser tab's title and icon. */
const expectTab = (page: Page) =>
  expect.poll(
    async () => [await page.title(), await page.locator('link[rel=icon]').getAttribute('href')],
    patience,
  );

const redParts = (page: Page) =>
  page.locator('main :is(.outage, .failed, [fill="var(--failed-fill)"]:not([d=""]))');

const commands = (page: Page) => page.locator('.command').allTextContents();

test('of three faults, only the outage is red, and it comes first', async () => {
  const { page } = await open('overview', threeFaults());

  await expectText(page.locator('.banner.outage')).toBe(
    'postgres is down. Users are affected. No node has served it for 7 minutes. See why',
  );
  await expectText(page.locator('.services li')).toMatch(
    /^postgres Down 0\/3 serving .* no response\. shop Degraded 7\/8 serving .* api Up 5\/5/,
  );
  await expectText(page.locator('.alerts')).toMatch(
    /^web-7 failed\. shop is still serving .* api 5\.13 failed .* rolled back to 5\.12/,
  );
  await expectText(page.locator('.services .outage .service')).toBe('postgres');
  await expectTab(page).toEqual(['postgres is down · Overview · tserf', 'icon-critical.svg']);
});

test('a service links to its sites, and says where one is down', async () => {
  const pool = {
    name: 'caddy',
    service: 'shop',
    state: 'up',
    unused: [],
    isTruncated: false,
  } as const;
  const sites = [
    { url: 'https://shop.example.com', state: 'up' },
    { url: 'http://old.example.com:8080', state: 'down', reason: 'status 502' },
  ] as const;
  const { page } = await open(
    'overview',
    clusterWith({}, [], { 'lb-1': { pools: [{ ...pool, sites }] } }),
  );
  const hrefs = () =>
    page.locator('a.site').evaluateAll((links) => links.map((link) => link.getAttribute('href')));

  expect(await hrefs()).toEqual(['https://shop.example.com']);
  // This fails if the link that covers the row is in the way.
  await page.locator('a.site').click({ trial: true });
  await page.locator('.services').getByRole('link', { name: 'shop', exact: true }).click();

  await expectText(page.locator('main')).toContain(
    'old.example.com:8080 is down on lb-1: Status 502.',
  );
  expect(await hrefs()).toEqual(sites.map(({ url }) => url));
});

test('a dead machine is red only if it was the last one running a service', async () => {
  const dead = { status: 'failed', since: minutesAgo(4) } as const;
  const { page, agent } = await open('overview', clusterWith({ 'lb-2': dead }));

  await expectText(page.locator('.banner')).toBe(
    'haproxy is degraded. Every service is still serving. 23 of 24 nodes are up.',
  );
  expect(await redParts(page).count()).toBe(0);
  await expectTab(page).toEqual(['haproxy is degraded · Overview · tserf', 'icon-warning.svg']);

  agent.change(changeTo(clusterWith({ 'lb-1': dead, 'lb-2': dead })));

  await expectText(page.locator('.alerts')).toContain('haproxy is down.');
  expect(await redParts(page).count()).toBeGreaterThan(0);
});

test('a deploy that was rolled back is neither an alert nor a headline after an hour', async () => {
  const { page } = await open('overview', threeFaults(61));

  await expectText(page.locator('.alerts')).toMatch(/^web-7 failed\..* 4 min$/);
  await page.getByRole('link', { name: 'Releases' }).click();

  await expectText(page.locator('h1')).toBe('Every node runs the desired version.');
});

test('a rollout that has ended is not out of sync while its nodes still report its lease', async () => {
  const sample = threeFaults(61);
  const api = sample.state.resources.find(({ name }) => name === 'api') ?? expect.unreachable();
  const leasedTo = { rollout: api.rollout?.id ?? '', coordinator: 'lb-1' };
  sample.state.resources = [{ ...api, sync: { inSync: 4, total: 5, leasedTo } }];

  const { page } = await open('releases', sample);

  await expectText(page.locator('h1')).toBe('The rollout of api 5.13 has ended.');
});

test('the node table shows memory, disk, drain, maintenance and shutdowns', async () => {
  const { page } = await open('overview?q=role=web&sort=node', plannedWork());
  await page.evaluate('scrollTo(0, document.body.scrollHeight)');

  await expectText(page.locator('tbody tr').first()).toMatch(/^web-1 .* 29 % 94 %$/);
  await expectText(page.locator('tbody .health')).toBe(
    [
      'it has a warning (disk)',
      'maintenance until 15:54 (kernel upgrade)',
      'shop is drained',
      'up',
      'shop is down',
      'up',
      'shut down 9 minutes ago, overdue',
      'up',
    ].join(' '),
  );
});

test("a service's page shows the output, the warnings, and a command for each problem", async () => {
  const { page } = await open('overview', plannedWork());

  await page.getByRole('link', { name: 'shop', exact: true }).click();

  await expectText(page.locator('.output')).toBe('status 503');
  await expectText(page.locator('main')).toContain('web-1: The disk containing / is 94 % full');
  expect(await commands(page)).toEqual([
    'tserf logs -to name=web-5 shop',
    'tserf deploy restart -to name=web-5 shop',
    'systemctl status tserf',
    'tserf maintenance -for=1h web-7',
    'tserf retire web-7',
    'tserf tags -delete=drain',
    'tserf maintenance end web-2',
  ]);
});

test('a service that tserf does not deploy gets no app commands, and a healthy one gets no commands', async () => {
  const sample = clusterWith({ 'db-2': failing('postgres', 'timeout', 2) });
  const { page, agent } = await open('service?name=postgres', sample);

  expect(await commands(page)).toEqual([
    'systemctl status postgres',
    'tserf maintenance -for=1h db-2',
  ]);
  await page.goto(agent.url('service?name=shop'));

  await expectText(page.locator('h1')).toBe('shop is up.');
  expect(await commands(page)).toEqual([]);
});

test('faults that no check sees are explained, have remedies, and are never shown as up', async () => {
  const { page, agent } = await open('overview?q=problem&sort=node', hiddenFaults());

  await expectText(page.locator('.services li')).toMatch(
    /^redis Unknown \?\/3 serving .* shop Degraded 5\/8 serving .* mailer Unchecked 3\/3/,
  );
  await expectText(page.locator('.alerts')).toMatch(
    /^redis: a failure .* shop: haproxy on lb-2 is not running.*$/,
  );
  await expectText(page.locator('tbody .health')).toMatch(
    /^(the state of redis is unknown ){3}shop gets no requests .* the state of shop is unknown$/,
  );

  await page.goto(agent.url('service?name=shop'));
  await expectText(page.locator('.banner')).toMatch(
    /On web-2, it gets no requests .*haproxy on lb-1.* On web-4, its state is unknown.* On web-3, it is drained: it has not caught up/,
  );
  expect(await commands(page)).toEqual([
    'ss -ltn',
    'tserf handlers -all',
    'tserf deploy status shop',
  ]);

  await page.goto(agent.url('service?name=redis'));
  await expectText(page.locator('.figures')).toMatch(/^Serving \? of 3/);
  await page.goto(agent.url('service?name=mailer'));
  await expectText(page.locator('.banner')).toContain('has no health check');
});

test('the title of a hidden tab tracks the headline, and shows when the agent is unreachable', async () => {
  const sample = clusterWith({});
  const { page, agent } = await open('map', sample);
  const hide = () =>
    page.evaluate(`
      Object.defineProperty(document, 'hidden', { value: true, configurable: true });
      document.dispatchEvent(new Event('visibilitychange'))`);
  await expectTab(page).toEqual(['Map · tserf', 'icon.svg']);

  sample.state.headline = { level: 'critical', text: 'shop is down.' };
  await hide();
  await expectTab(page).toEqual(['shop is down · Map · tserf', 'icon-critical.svg']);

  agent.stop();
  await hide();
  await expectTab(page).toEqual(['Disconnected · Map · tserf', 'icon-warning.svg']);
});

function changeTo({ state: { headline, services, nodes } }: Sample) {
  return { headline, services, nodes };
}
