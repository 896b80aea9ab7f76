// @module-tag nightly
// @module-tag needs/debian-servers
import { afterAll, beforeAll, expect, test } from 'vitest';
import { keepInvitation } from '../../docs/notes-site.ts';
import { buildRelease, install } from '../../harness/debian-servers.ts';
import { Site, stepsOf } from '../../harness/debian-site.ts';
import { eventually } from '../../harness/eventually.ts';

/* An app that is defined by its tserf.yaml. web-1 runs all of it, and web-2 only its worker. */

const soon = { withinMs: 120_000, everyMs: 1_000 };
const data = '/var/lib/tserf-apps/shop/shared/data';

const definition = `migrate: echo "$DEPLOY_VERSION" | tee -a data/migrations
run:
  web: /usr/lib/tserf/node web.js
  worker: while [ ! -e data/broken ]; do sleep 1; done; echo no queue; exit 1
jobs:
  report: { cron: "@yearly", run: echo 100 $CURRENCY }
health: /up
health_timeout: 15s
healthy_for: 1s
drain: 0s
env: { CURRENCY: EUR }
shared: [data]`;

const web = `const { DEPLOY_APP, CURRENCY, PORT } = process.env;
require('http').createServer((_, page) => page.end(DEPLOY_APP + ' ' + CURRENCY)).listen(PORT);`;

let site: Site;
const sh = (commands: string) => site.run('web-1', commands);
const write = (path: string, text: string) => `cat > ${path} <<'END'\n${text}\nEND`;
const page = (port = 8000) => sh(`curl -fsS http://127.0.0.1:${port}/`);
const status = () => sh('tserf status || true');

function deploy(args: string, text = definition): Promise<string> {
  return sh(`${write('shop/tserf.yaml', text)}\ntserf deploy ${args} ./shop`);
}

function accepting(apps: string, verb = 'restart'): string {
  const configuration = `handlers: [{ use: "@tserf/handlers/deploy", with: { apps: ${apps} } }]`;
  return `${write('/etc/tserf/apps.yaml', configuration)}\nsystemctl ${verb} tserf`;
}

beforeAll(async () => {
  await buildRelease();
  site = new Site();
  await site.add('web-1', 'web-2');
  await Promise.all([sh(install), site.run('web-2', install)]);
  for (const step of stepsOf('docs/guides/haproxy-and-nginx.md', 'Create the cluster'))
    keepInvitation(site, await site.follow('web-1', step));
  await sh(
    accepting('{ shop: { port: 8000 }, shop-staging: { port: 8001, env: { CURRENCY: XTS } } }'),
  );
  await eventually(() => sh('tserf members'), soon);
  await site.run(
    'web-2',
    `echo INVITATION | tserf init -join\n${accepting('{ shop: { processes: [worker] } }')}`,
  );
  await eventually(async () => expect(await sh('tserf members')).toMatch(/web-2 .*alive/), soon);
  await sh(`mkdir shop\n${write('shop/web.js', web)}`);
});
afterAll(() => site.remove());

test('a release without a definition is refused, with the name of the file', async () => {
  await expect(sh('tserf deploy shop 0 ./shop')).rejects.toThrow(
    "add 'run' to the file tserf.yaml",
  );
});

test('one repository deploys as two apps, and each process has its line in the status', async () => {
  await deploy('-migrate-on=web-1 shop 1');
  await deploy('shop-staging 1');

  expect([await page(), await page(8001)]).toEqual(['shop EUR', 'shop-staging XTS']);
  expect(await sh(`cat ${data}/migrations`)).toBe('1');
  expect(await sh('tserf logs shop -process=migrate')).toMatch(/^web-1 migrate +\| 1$/m);
  await eventually(async () => {
    const lines = await sh('tserf status');
    expect(lines).toMatch(/^shop +1 +1\/1 /m);
    expect(lines).toMatch(/^shop\.worker +1 +2\/2 /m);
  }, soon);
});

test('a job can be run by hand, and its run is listed', async () => {
  expect(await sh('tserf run shop -job=report')).toContain('100 EUR');

  expect(await sh('tserf deploy jobs shop')).toMatch(/report +@yearly UTC .* succeeded on web-1/);
});

test('a setting shows in a dry run, rolls out, and comes back with a rollback', async () => {
  const changed = definition.replace('EUR', 'USD').replace(/^migrate.*\n/, '');

  const dryRun = await deploy('-dry-run shop 2', changed);
  expect(dryRun).toMatch(/-env.CURRENCY: EUR\s+\+env.CURRENCY: USD/);
  expect(dryRun).not.toContain('The migration');
  await deploy('shop 2', changed);
  expect(await page()).toBe('shop USD');

  await sh('tserf deploy rollback shop 1');
  expect(await page()).toBe('shop EUR');
});

test("a worker that doesn't start fails the deploy, which restores the old settings", async () => {
  const broken = definition
    .replace('EUR', 'GBP')
    .replace('run:', 'run:\n  mailer: echo no SMTP; exit 3');

  await expect(deploy('shop 3', broken)).rejects.toThrow(
    /shop\.mailer.*rolled back to 1.*no SMTP/s,
  );

  expect(await page()).toBe('shop EUR');
  await eventually(async () => expect(await sh('tserf status')).not.toContain('mailer'), soon);
});

test('a dead worker shows in the status, while the site still counts as serving', async () => {
  await sh(`touch ${data}/broken`);

  await eventually(
    async () => expect(await status()).toMatch(/^shop\.worker .*1\/2.*web-1/m),
    soon,
  );
  expect(await status()).toMatch(/^shop +1 +1\/1 /m);
  await expect(sh('tserf deploy status shop')).rejects.toThrow('shop.worker');

  await sh(`rm ${data}/broken`);
  await eventually(() => sh('tserf status'), soon);
});

test('a build that rewrites the file changes no setting', async () => {
  await deploy('shop 4', `${definition}\nbuild: sed -i s/EUR/BTC/ tserf.yaml`);
  await sh('systemctl restart tserf');
  await eventually(() => sh('tserf deploy status shop'), soon);

  await sh('tserf deploy restart shop');

  expect(await page()).toBe('shop EUR');
});

test('a release that lacks the process of a node changes nothing', async () => {
  const renamed = definition.replace('worker:', 'queue:');

  await expect(deploy('shop 5', renamed)).rejects.toThrow('lists worker, but the release has only');

  expect(await status()).toMatch(/^shop +4 /m);
});

test("a change of a node's processes shows only once it has been rolled out", async () => {
  const entry = (text: string) => site.run('web-2', accepting(`{ shop: ${text} }`, 'reload'));
  const untilShown = (...lines: RegExp[]) =>
    eventually(async () => {
      const text = await status();
      for (const line of lines) expect(text).toMatch(line);
    }, soon);

  await entry('{ processes: [queue] }');
  await untilShown(/'processes'/, /^shop\.worker +4 +2\/2 /m);
  expect(await status()).not.toContain('shop.queue');
  await deploy('shop 6', definition.replace('worker:', 'queue:'));
  await untilShown(/^shop\.queue +6 +2\/2 /m);

  await entry('{}');
  await untilShown(/'processes'/, /^shop +6 +1\/1 /m);
  await sh('tserf deploy restart shop');
  await untilShown(/^shop +6 +2\/2 /m);

  await entry('{ processes: [worker] }');
  await untilShown(/'processes'/, /^shop +6 +2\/2 /m);
  await deploy('shop 7');
  await untilShown(/^shop +7 +1\/1 /m, /^shop\.worker +7 +2\/2 /m);
});

test('after a removal, a worker is listed only for the node whose entry names it', async () => {
  expect(await sh('tserf deploy remove shop -yes')).toContain('2 nodes');

  await eventually(
    async () =>
      expect(await sh('tserf status')).toMatch(/^shop\.worker .* 0\/1 serving +not deployed/m),
    soon,
  );
});
