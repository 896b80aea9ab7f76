// Lets Node.js run the TypeScript sources. With `--import`, it also applies to each worker thread that the process starts.
import Module from 'node:module';

// Before Node.js 22.15, hooks need an extra thread.
if (Module.registerHooks) Module.registerHooks(await import('./ts-hooks.mjs'));
else Module.register('./ts-hooks.mjs', import.meta.url);

// Reading source maps slows down each of the many threads that tests start.
if (!process.env['VITEST']) process.setSourceMapsEnabled(true);
