// `npm start` installs, builds, and runs a small cluster in this terminal.
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { prepare, root } from '../build/setup.mjs';
import { exitWithNpm } from './exit-with-npm.mjs';

exitWithNpm();
await prepare();

// The cluster runs in this process, so that signals reach it directly.
const program = join(root, 'packages/cli/bin/tserf.js');
process.argv = [process.execPath, program, 'dev', ...process.argv.slice(2)];
await import(pathToFileURL(program).href);
