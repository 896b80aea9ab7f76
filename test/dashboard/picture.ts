// `npm run screenshot` captures the README's dashboard image, which shows 12 real agents after the
// faults in examples/dashboard.
import { Running } from '../harness/processes.ts';
import { launchChromium } from './chromium.ts';

const browser = await launchChromium();
const cluster = new Running(process.execPath, ['examples/dashboard/run.mjs', 'dashboard', '12']);
cluster.child.stdout?.pipe(process.stdout);
try {
  const [, url = ''] = await cluster.printed(/Find all three.*\n(http\S+)\n/, 600_000);
  const page = await browser.newPage({
    viewport: { width: 1_400, height: 826 },
    deviceScaleFactor: 1.5,
  });
  await page.goto(url);
  await page.getByText('Users are affected').waitFor();
  // The one-hour history bars need a few minutes of check results.
  await page.waitForTimeout(150_000);
  await page.screenshot({ path: 'docs/images/dashboard.png' });
} finally {
  cluster.signal('SIGINT');
  await browser.close();
}
