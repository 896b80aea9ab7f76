// @module-tag ci
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { build as viteBuild } from 'vite';
import { afterAll, expect, test } from 'vitest';
import { run } from '../harness/processes.ts';

/** Bundles an application that uses `@tserf/core`, and runs the bundle without `node_modules`. */

const application = fileURLToPath(new URL('./bundled-application.js', import.meta.url));
/** Outside the repository, so that the bundle cannot import from its `node_modules`. */
const elsewhere = mkdtempSync(join(tmpdir(), 'tserf-bundled-'));
afterAll(() => rmSync(elsewhere, { recursive: true, force: true }));

type Format = 'esm' | 'cjs';

const bundlers = {
  async esbuild(format: Format, file: string) {
    await build({
      entryPoints: [application],
      outfile: file,
      format,
      bundle: true,
      platform: 'node',
      logLevel: 'error',
    });
  },
  async vite(format: Format, file: string) {
    const output = { format, entryFileNames: basename(file), codeSplitting: false };
    await viteBuild({
      configFile: false,
      logLevel: 'error',
      ssr: { noExternal: true },
      build: { ssr: application, outDir: dirname(file), rolldownOptions: { output } },
    });
  },
};

test.each([
  ['esbuild', 'esm', 'application.mjs'],
  ['esbuild', 'cjs', 'application.cjs'],
  ['vite', 'esm', 'application.mjs'],
  ['vite', 'cjs', 'application.cjs'],
] as const)(
  'an application bundled by %s as %s runs its engines in worker threads',
  async (name, format, fileName) => {
    const file = join(elsewhere, fileName);
    await bundlers[name](format, file);

    const ran = await run(process.execPath, [file]);

    expect(ran.stdout, ran.stderr).toBe('2 threads, 2 members\n');
    expect(ran.code).toBe(0);
  },
);
