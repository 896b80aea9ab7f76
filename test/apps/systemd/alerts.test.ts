// @module-tag nightly
// @module-tag needs/debian-servers
import { beforeAll, expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { shop, useAppServer } from './app-server.ts';

const { sh, deploy } = useAppServer([
  { use: '@tserf/handlers/deploy', with: { apps: { shop: { drain: '1ms', healthy_for: '1ms' } } } },
  { use: '@tserf/handlers/notify', with: { webhook: { url: 'http://127.0.0.1:9000/' } } },
]);

const untilAlerted = (pattern: RegExp) =>
  eventually(async () => expect(await sh('cat /run/alerts')).toMatch(pattern), {
    withinMs: 200_000,
    everyMs: 2_000,
  });

beforeAll(async () => {
  const webhook = `http.createServer((request, response) => {
    request.on('data', (data) => fs.appendFileSync('/run/alerts', data)).on('end', () => response.end());
  }).listen(9000)`;
  await sh(`systemd-run /usr/lib/tserf/node -e "${webhook}"`);
  await deploy({
    run: { web: 'sleep infinity', worker: 'until [ -e ~/die ]; do sleep 1; done; false' },
    jobs: { report: { cron: '* * * * *', run: 'exit 3' } },
  });
});

test('a dead worker is an alert, but no outage of the site', async () => {
  await sh(`touch ${shop}/shared/die`);

  await untilAlerted(/shop\.worker is down/);
  expect(await sh('cat /run/alerts')).not.toContain('shop is down');
});

test('a failed job is an alert', async () => {
  await untilAlerted(/report.*exit status 3/);
});
