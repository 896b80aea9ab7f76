import { fileURLToPath } from 'node:url';

const inherit = fileURLToPath(new URL('./fixtures/inherit-preloads.cjs', import.meta.url));

/** Returns the `NODE_OPTIONS` that run a CommonJS file in every thread, including the engine's. */
export function inEveryThread(preload: string): string {
  return `--require="${inherit}" --require="${preload}"`;
}
