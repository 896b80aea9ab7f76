// `npm run screenshot` makes the picture in the README: the dashboard of 24 real agents, after the faults of examples/dashboard.
import { Running } from '../harness/processes.ts';
import { launchChromium } from './chromium.ts';

const browser = await launchChromium();
const cluster = new Running(process.execPath, ['examples/dashboard/run.mjs', 'dashboard', '24']);
cluster.child.stdout?.pipe(process.stdout);
try {
  const [, url = ''] = await cluster.printed(/Find all three.*\n(http\S+)\n/, 600_000);
  const page = await browser.newPage({
    viewport: { width: 1_360, height: 800 },
    deviceScaleFactor: 1.5,
  });
  await page.goto(url);
  await page.getByRole('link', { name: 'Map', exact: true }).click();
  await page.getByRole('button', { name: 'Send a test message' }).click();
  await page.getByText('reached all').waitFor();
  await page.getByRole('link', { name: 'Overview' }).click();
  // Network coordinates need some rounds of probes.
  await page.waitForTimeout(60_000);
  await page.screenshot({ path: 'docs/images/dashboard.png' });
} finally {
  cluster.signal('SIGINT');
  await browser.close();
}
