import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { startAgent } from '@tserf/agent';
import { build } from 'esbuild';
import { afterAll, expect, test } from 'vitest';

const dir = mkdtempSync(join(tmpdir(), 'tserf-modules-'));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

/** Prints the URL of each imported module on stderr. */
const hooks = `
  import { writeSync } from 'node:fs';
  export async function resolve(specifier, context, next) {
    const found = await next(specifier, context);
    writeSync(2, found.url + '\\n');
    return found;
  }`;

/*
 * Static imports in the code that all commands share slow down every command. If this test fails,
 * use `await import(…)` in the command that needs the module.
 */
test('tserf members loads its bundle and nothing that only other commands need', async () => {
  await build({
    entryPoints: [fileURLToPath(new URL('../src/main/process.ts', import.meta.url))],
    outdir: dir,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    splitting: true,
    platform: 'node',
    format: 'esm',
    conditions: ['@tserf/source'],
    external: [
      '@tserf/agent',
      '@tserf/aws-tools',
      '@tserf/docker-tools',
      '@tserf/handlers/shared/secrets',
      '@tserf/simulator',
    ],
  });
  const program = `
    import { register } from 'node:module';
    register('data:text/javascript,' + ${JSON.stringify(encodeURIComponent(hooks))});
    const { runProcess } = await import('${pathToFileURL(join(dir, 'process.mjs'))}');
    await runProcess();`;
  const agent = await startAgent({
    node: 'one',
    bind: { host: '127.0.0.1', port: 0 },
    rpcAddr: '127.0.0.1:0',
  });
  const { host, port } = agent.rpcAddress;

  const { stdout, stderr } = await promisify(execFile)(process.execPath, [
    '--no-warnings',
    '--input-type=module',
    '-e',
    program,
    'tserf',
    'members',
    `-rpc-addr=${host}:${port}`,
  ]);
  await agent.shutdown();

  expect(stdout).toMatch(/^one {2}127/);
  const loaded = new Set(stderr.trim().split('\n'));
  const packages = [...loaded].filter((url) => !url.startsWith(pathToFileURL(dir).href));
  expect(packages.sort()).toEqual([
    'node:buffer',
    'node:events',
    'node:fs',
    'node:net',
    'node:os',
    'node:path',
    'node:url',
  ]);
});
