import { fileURLToPath } from 'node:url';
import { type BrowserContextOptions, chromium } from 'playwright-core';
import { chromiumPath } from '../../tools/test/components.mjs';

/** Starts Chromium with text rendering that is identical on every machine. */
export function launchChromium(...flags: readonly string[]) {
  return chromium.launch({
    executablePath: chromiumPath ?? 'chromium',
    args: ['--disable-gpu', '--font-render-hinting=none', '--disable-lcd-text', ...flags],
    env: { ...process.env, FONTCONFIG_FILE: fileURLToPath(new URL('fonts.conf', import.meta.url)) },
  });
}

export const desktop = { viewport: { width: 1_440, height: 900 } } satisfies BrowserContextOptions;
export const phone = {
  viewport: { width: 390, height: 844 },
  hasTouch: true,
} satisfies BrowserContextOptions;
