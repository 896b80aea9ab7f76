// @module-tag nightly
// @module-tag needs/chromium
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import axe from 'axe-core';
import pixelmatch from 'pixelmatch';
import type { Page } from 'playwright-core';
import { PNG } from 'pngjs';
import { describe, expect, test } from 'vitest';
import { desktop, phone } from './chromium.ts';
import { SampleAgent } from './sample-agent.ts';
import { pausedCluster, type Sample, sampleCluster } from './sample-cluster.ts';
import { threeFaults, withoutServices } from './sample-faults.ts';
import { click, overflowPixels, settle, withChromium } from './tabs.ts';

/*
 * After a visual change, re-record the screenshots and review them: RECORD=yes npx vitest run
 * test/dashboard/looks
 */

const newTab = withChromium();

interface Scene {
  readonly name: string;
  readonly view?: string;
  readonly sample?: () => Sample;
  readonly act?: (page: Page, agent: SampleAgent) => unknown;
  /** Text that appears once the view has finished loading. */
  readonly shows: string;
}

const scenes: readonly Scene[] = [
  { name: 'overview', sample: threeFaults, shows: 'Users are affected' },
  { name: 'no-services', sample: withoutServices, shows: 'All 3 nodes are up' },
  { name: 'service', view: 'service?name=postgres', sample: threeFaults, shows: '98.4' },
  { name: 'overview-1000', sample: () => sampleCluster(1_000), shows: '999 of 1,000 nodes are up' },
  { name: 'map', view: 'map', shows: 'reached all 23 nodes' },
  { name: 'timeline', view: 'timeline', shows: '1 node failed' },
  { name: 'releases', view: 'releases', shows: '4 of 7 nodes have it' },
  { name: 'paused', view: 'releases', sample: pausedCluster, shows: 'Paused after the canaries' },
  { name: 'node', view: 'node?name=db-2', shows: 'Health checks' },
  {
    name: 'query',
    view: 'query',
    async act(page) {
      await click(page, 'load');
      await click(page, 'Send query');
    },
    shows: '22 of 23 nodes responded',
  },
  {
    name: 'dialog',
    view: 'releases',
    act: (page) => click(page, 'Cancel the rollout…'),
    shows: 'How to cancel the rollout',
  },
  { name: 'lost', act: (_, agent) => agent.stop(), shows: 'has not responded' },
];

describe.each([
  { device: 'desktop', options: desktop, themes: ['light', 'dark'] },
  { device: 'phone', options: phone, themes: ['dark', 'light'] },
] as const)('on a $device', ({ device, options, themes }) => {
  test.each(scenes)(
    '$name matches its screenshot, fits the viewport, and passes axe in both themes',
    async ({ name, view, sample = sampleCluster, act, shows }) => {
      const page = await newTab({ ...options, colorScheme: themes[0] });
      const agent = await SampleAgent.start(page, sample());

      await page.goto(agent.url(view));
      await page.locator('h1').waitFor();
      await page.getByText('Loading the history').waitFor({ state: 'detached' });
      await act?.(page, agent);
      await page.getByText(shows).waitFor();
      await page.mouse.move(0, 0);
      await settle(page);

      expectAsRecorded(`${name}-${device}.png`, await page.screenshot());
      expect(await overflowPixels(page)).toBe(0);
      await page.evaluate(axe.source);
      expect(await findings(page, {})).toEqual([]);
      await page.emulateMedia({ colorScheme: themes[1] });
      expect(await findings(page, { runOnly: ['cat.color'] })).toEqual([]);
    },
  );
});

async function findings(page: Page, options: axe.RunOptions): Promise<string[]> {
  const all = {
    ...options,
    preload: false,
    resultTypes: ['violations'],
    rules: { 'color-contrast-enhanced': { enabled: false } },
  };
  const violations = await page.evaluate<axe.Result[]>(
    `axe.run(${JSON.stringify(all)}).then((result) => result.violations)`,
  );
  return violations.flatMap(({ id, nodes }) =>
    nodes.map(({ html, failureSummary }) => `${id}: ${html} ${failureSummary}`),
  );
}

/**
 * Number of pixels that may differ, because Chromium versions render edges and form controls
 * slightly differently. A shifted line of text still exceeds this tolerance.
 */
const toleratedPixels = 600;

function expectAsRecorded(name: string, screenshot: Buffer): void {
  const file = new URL(`screenshots/${name}`, import.meta.url);
  if (process.env['RECORD']) writeFileSync(file, screenshot);
  const { width, height, data } = PNG.sync.read(screenshot);
  const difference = new PNG({ width, height });
  const pixels = pixelmatch(
    data,
    PNG.sync.read(readFileSync(file)).data,
    difference.data,
    width,
    height,
    { threshold: 0.2 },
  );
  if (pixels <= toleratedPixels) return;
  mkdirSync('tmp', { recursive: true });
  writeFileSync(`tmp/${name}`, screenshot);
  writeFileSync(`tmp/difference-${name}`, PNG.sync.write(difference));
  expect.fail(`${pixels} pixels differ from the recorded screenshot: see tmp/difference-${name}`);
}
