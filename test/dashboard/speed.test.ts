// @module-tag ci
// @module-tag needs/chromium
import { statSync } from 'node:fs';
import type { Entry } from '@tserf/dashboard/api';
import type { Browser, Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { builtPage, pageFiles, SampleAgent } from './sample-agent.ts';
import { sampleCluster, sampleTime } from './sample-cluster.ts';
import { statusOf } from './sample-status.ts';
import { click, settle, withChromium } from './tabs.ts';

/*
 * Measurements are CPU time on the page's thread, which is far less sensitive to machine load than
 * wall-clock time. They are relative to a plain page, so that the machine's speed doesn't matter.
 */

const newTab = withChromium();

test('the page is smaller than 60 kB', () => {
  const sizes = Object.keys(pageFiles).map(
    (name) => statSync(new URL(`${name}.gz`, builtPage)).size,
  );

  expect(sum(sizes)).toBeLessThan(60_000);
});

const keys = [...'web-1', 'Escape', ...'!fr', 'Escape'];
const type = (page: Page, step: number) => page.keyboard.press(keys[step] as string);
const scroll = (page: Page, step: number) => page.mouse.wheel(0, step < 5 ? 2_000 : -2_000);

test.each([
  { view: 'overview', doing: 'filtering', act: type },
  { view: 'overview?sort=-load', doing: 'scrolling', act: scroll },
  { view: 'map', doing: 'playing', act: (page: Page) => page.keyboard.press('Enter') },
  { view: 'timeline', doing: 'filtering', act: type },
  { view: 'releases', doing: 'scrolling', act: scroll },
  { view: 'node?name=web-1', doing: 'scrolling', act: scroll },
  { view: 'service?name=shop', doing: 'scrolling', act: scroll },
  { view: 'query', doing: 'scrolling', act: scroll },
])(
  '1,000 nodes change without a slow frame while $doing in $view',
  { tags: ['nightly'] },
  async ({ view, doing, act }) => {
    const sample = sampleCluster(1_000);
    const { nodes, resources } = sample.state;
    let lastId = 0;
    const failureOf = (name: string, at: number): Entry => ({
      id: String(++lastId),
      at,
      kind: 'node',
      type: 'failed',
      nodes: [name],
      facts: {},
    });
    const entries = nodes.map(({ name }, index) => failureOf(name, sampleTime - index * 60_000));

    // The busiest views take about a quarter of the plain table's time.
    await expectBelow(0.4, async () => {
      const page = await newTab({ reducedMotion: 'no-preference' });
      const agent = await SampleAgent.start(page, { ...sample, entries });
      await page.goto(agent.url(view));
      await page.locator('h1').waitFor();
      if (doing === 'filtering') await page.keyboard.press('/');
      if (doing === 'playing') await click(page, 'Play again');
      await settle(page);
      const tasks = await tasksDuring(page, async () => {
        for (const step of keys.keys()) {
          // Worst case: every node's load changes, twenty fail, twenty recover, and all services
          // and the rollout are resent.
          const changed = nodes.map((node, index) => ({
            ...node,
            load: [((index * step) % 40) / 10],
            status: index % 50 === step + 1 ? ('failed' as const) : node.status,
          }));
          const status = statusOf({ at: sampleTime, nodes: changed, resources });
          agent.change({ ...status, resources, entries: [failureOf('web-1', sampleTime)] });
          await settle(page);
          await act(page, step);
          await settle(page);
        }
        await page.evaluate('console.timeStamp()');
      });
      await page.close();
      return longestFrameMs(tasks) / (await plainTableMs());
    });
  },
);

/** Returns the time that it takes to draw a table with 1,000 rows of text. */
async function plainTableMs(): Promise<number> {
  const page = await newTab();
  const table = `<table>${`<tr>${'<td>web-1'.repeat(4)}`.repeat(1_000)}</table>`;
  const draw = async () => {
    await page.evaluate(`void (document.body.innerHTML = '${table}')`);
    await settle(page);
    await page.evaluate('console.timeStamp()');
  };
  // The first frame also loads the font.
  await draw();
  const tasks = await tasksDuring(page, draw);
  await page.close();
  return longestFrameMs(tasks);
}

/**
 * Passes if at least one attempt stays below the limit. A busy machine slows down some attempts
 * through cache misses, but slow code is slow on every attempt. `--reporter=verbose` shows the
 * ratios.
 */
async function expectBelow(limit: number, measure: () => Promise<number>): Promise<void> {
  const ratios: number[] = [];
  do ratios.push(await measure());
  while (ratios.length < 3 && Math.min(...ratios) >= limit);
  console.info(`${ratios.map((ratio) => ratio.toFixed(2)).join(', ')} of ${limit}`);
  expect(Math.min(...ratios)).toBeLessThan(limit);
}

interface Task {
  readonly ms: number;
  readonly draws: boolean;
}

/** Times are in microseconds. `tdur` is the CPU time of the thread. */
type TraceEvent = {
  name: string;
  pid: number;
  tid: number;
  ts: number;
  dur?: number;
  tdur?: number;
};

/**
 * Traces the tasks of the page's thread while `work` runs. The page must call
 * `console.timeStamp()`.
 */
async function tasksDuring(page: Page, work: () => Promise<void>): Promise<Task[]> {
  const browser = page.context().browser() as Browser;
  await browser.startTracing(page, {
    categories: ['devtools.timeline', 'disabled-by-default-devtools.timeline'],
  });
  await work();
  const all: TraceEvent[] = JSON.parse(String(await browser.stopTracing())).traceEvents;
  const stamp = all.sort((a, b) => a.ts - b.ts).find(({ name }) => name === 'TimeStamp');
  const named = (wanted: string) =>
    all.filter(({ name, pid, tid }) => name === wanted && pid === stamp?.pid && tid === stamp.tid);
  const drawings = named('Commit');
  const tasks = named('RunTask').map(({ ts, dur = 0, tdur = 0 }) => ({
    ms: tdur / 1_000,
    draws: drawings.some((drawing) => drawing.ts >= ts && drawing.ts <= ts + dur),
  }));
  expect(
    tasks.some(({ ms, draws }) => draws && ms > 0),
    'the trace has frames',
  ).toBe(true);
  return tasks;
}

/**
 * Returns the duration of the slowest frame. The browser can paint between any two tasks, so a
 * frame costs its rendering time plus the longest task before it.
 */
function longestFrameMs(tasks: readonly Task[]): number {
  let longestMs = 0;
  let delayMs = 0;
  for (const { ms, draws } of tasks) {
    longestMs = Math.max(longestMs, draws ? delayMs + ms : ms);
    delayMs = draws ? 0 : Math.max(delayMs, ms);
  }
  return longestMs;
}

const sum = (values: readonly number[]) => values.reduce((a, b) => a + b, 0);
