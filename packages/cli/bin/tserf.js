#!/usr/bin/env node
// Enable the compile cache (Node.js 22.1 and later) before the first module is compiled. Avoid the
// default location in /tmp, where another user could poison the cache.
import { existsSync, lstatSync } from 'node:fs';
import module from 'node:module';

const { XDG_CACHE_HOME, HOME } = process.env;
const caches = XDG_CACHE_HOME || (HOME && `${HOME}/.cache`);
// As root, use only directories that root owns, because the environment may be another user's
// (after `su -m`, for example).
const belongsToRoot = (path) => !existsSync(path) || lstatSync(path).uid === 0;
const isOwn = () => [XDG_CACHE_HOME || HOME, caches, `${caches}/tserf`].every(belongsToRoot);
if (caches && (process.getuid?.() !== 0 || isOwn())) module.enableCompileCache?.(`${caches}/tserf`);
// Flush the cache early. Node only saves it when the process exits, and agents are often killed.
setTimeout(() => module.flushCompileCache?.(), 1_000).unref();
const { runProcess } = await import('../dist/bundle/process.js');
await runProcess();
