#!/usr/bin/env node
import { lstatSync, readFileSync } from 'node:fs';
import module from 'node:module';
import { dirname } from 'node:path';

// An older Node.js would fail with an obscure error. Bun and Deno claim a version of their own choice.
const { node, bun, deno } = process.versions;
if (Number.parseInt(node, 10) < 26 && !bun && !deno) {
  const { engines } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8'));
  console.error(`Error: tserf needs Node.js ${engines.node}, but this is ${node}`);
  process.exit(1);
}

// Enable the compile cache before the first module is compiled. Avoid the
// default location in /tmp, where another user could poison the cache.
const { XDG_CACHE_HOME, HOME } = process.env;
const caches = XDG_CACHE_HOME || (HOME && `${HOME}/.cache`);
// As root, use only a path that no other user can write to, because the environment may be another
// user's (after `su -m` or `docker exec --user=root`, for example). A symlink has the mode 777.
function isRootOnly(path) {
  const { uid = 0, mode = 0 } = lstatSync(path, { throwIfNoEntry: false }) ?? {};
  return uid === 0 && (mode & 0o022) === 0;
}
const isSafe = (path) => (path === dirname(path) || isSafe(dirname(path))) && isRootOnly(path);
const cache = caches && `${caches}/tserf`;
if (cache && (process.getuid?.() !== 0 || isSafe(cache))) module.enableCompileCache?.(cache);
// Flush the cache early. Node only saves it when the process exits, and agents are often killed.
setTimeout(() => module.flushCompileCache?.(), 1_000).unref();
const { runProcess } = await import('../dist/bundle/process.js');
await runProcess();
