import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import { desktop, launchChromium } from './chromium.ts';

/** This timeout only catches hung tests. */
export const patience = { timeout: 60_000 };

/**
 * Starts Chromium for a test file, and returns a function that opens an empty tab. A test fails if
 * its page throws an error or violates the Content-Security-Policy.
 */
export function withChromium(...flags: readonly string[]) {
  let browser: Browser;
  beforeAll(async () => {
    browser = await launchChromium(...flags);
  });
  afterAll(() => browser.close());

  return async (options: BrowserContextOptions = {}): Promise<Page> => {
    const page = await browser.newPage({
      ...desktop,
      timezoneId: 'UTC',
      reducedMotion: 'reduce',
      ...options,
    });
    page.setDefaultTimeout(patience.timeout);
    const errors: string[] = [];
    page.on('pageerror', (error) => errors.push(error.stack ?? error.message));
    page.on('console', (message) => {
      if (/(script|style|img|connect|default)-src/.test(message.text()))
        errors.push(message.text());
    });
    onTestFinished(async () => {
      await page.close();
      expect(errors).toEqual([]);
    });
    return page;
  };
}

/** Waits until the elements' text, joined with spaces, matches. */
export const expectText = (locator: Locator) =>
  expect.poll(
    async () => (await locator.allInnerTexts()).join(' ').replace(/\s+/g, ' ').trim(),
    patience,
  );

/**
 * Clicks a button and waits for the resulting render. The page renders in a separate task, so the
 * next input could otherwise land in the previous form.
 */
export async function click(page: Page, name: string): Promise<void> {
  await page.getByRole('button', { name, exact: true }).click();
  await page.evaluate(`new Promise((resolve) => {
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = () => resolve();
    port2.postMessage(undefined);
  })`);
}

/** Waits for the updates that follow the page's layout measurements. */
export async function settle(page: Page): Promise<void> {
  for (let frame = 0; frame < 4; frame += 1)
    await page.evaluate('new Promise(requestAnimationFrame)');
}

export const overflowPixels = (page: Page) =>
  page.evaluate('document.documentElement.scrollWidth - document.documentElement.clientWidth');
