// Module hooks that run this repository's TypeScript. Tests start hundreds of threads that each
// load the agent, so the hooks are minimal. With tsx, each thread would use nearly twice the CPU
// time.
import { createHash, randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const cacheDir = fileURLToPath(new URL('../../node_modules/.cache/ts-hooks', import.meta.url));

const options = {
  loader: 'ts',
  format: 'esm',
  target: 'node26',
  sourcemap: 'inline',
  sourcesContent: false,
  tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
};

/** Maps `.js` specifiers to their TypeScript sources. */
export function resolve(specifier, context, next) {
  if (/^(\.\.?\/|file:).*\.js$/.test(specifier)) {
    const source = new URL(specifier.replace(/js$/, 'ts'), context.parentURL);
    if (source.protocol === 'file:' && existsSync(source)) return next(source.href, context);
  }
  return next(specifier, context);
}

export function load(url, context, next) {
  if (!url.startsWith('file:') || !/\.m?ts$/.test(new URL(url).pathname)) return next(url, context);
  return { format: 'module', source: compile(fileURLToPath(url)), shortCircuit: true };
}

function compile(file) {
  const text = readFileSync(file, 'utf8');
  const key = createHash('sha1')
    .update(JSON.stringify([options, file, text]))
    .digest('hex');
  const cached = join(cacheDir, key);
  if (existsSync(cached)) return readFileSync(cached, 'utf8');

  const { transformSync } = createRequire(import.meta.url)('esbuild');
  const { code } = transformSync(text, { ...options, sourcefile: file });
  // Write atomically, because other threads may be reading the cache.
  const partial = join(cacheDir, randomUUID());
  mkdirSync(cacheDir, { recursive: true });
  writeFileSync(partial, code);
  renameSync(partial, cached);
  return code;
}
