#!/usr/bin/env node
// Enables the compile cache (Node.js 22.1 and later) before the first module is compiled. The
// default location is in /tmp, where another user could poison it.
import { existsSync, lstatSync } from 'node:fs';
import module from 'node:module';

const { XDG_CACHE_HOME, HOME } = process.env;
const caches = XDG_CACHE_HOME || (HOME && `${HOME}/.cache`);
// Root may have another user's environment, as after `su -m`.
const belongsToRoot = (path) => !existsSync(path) || lstatSync(path).uid === 0;
const isOwn = () => [XDG_CACHE_HOME || HOME, caches, `${caches}/tserf`].every(belongsToRoot);
if (caches && (process.getuid?.() !== 0 || isOwn())) module.enableCompileCache?.(`${caches}/tserf`);
// Node saves the cache when the process exits, but agents are often killed.
setTimeout(() => module.flushCompileCache?.(), 1_000).unref();
const { runProcess } = await import('../dist/bundle/process.js');
await runProcess();
