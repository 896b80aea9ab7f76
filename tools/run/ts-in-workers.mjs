// Lets Node.js run the TypeScript sources. When loaded with `--import`, it also applies to worker
// threads.
import Module from 'node:module';

// Before Node.js 22.15, `registerHooks` doesn't exist, and hooks have to run in an extra thread.
if (Module.registerHooks) Module.registerHooks(await import('./ts-hooks.mjs'));
else Module.register('./ts-hooks.mjs', import.meta.url);

// Source maps would slow down each of the many threads that tests start.
if (!process.env['VITEST']) process.setSourceMapsEnabled(true);
