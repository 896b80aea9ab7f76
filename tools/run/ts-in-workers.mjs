// Lets Node.js run the TypeScript sources. When loaded with `--import`, it also applies to worker
// threads.
import { registerHooks } from 'node:module';
import * as hooks from './ts-hooks.mjs';

registerHooks(hooks);

// Source maps would slow down each of the many threads that tests start.
if (!process.env['VITEST']) process.setSourceMapsEnabled(true);
