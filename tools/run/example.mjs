// `npm run example NAME` checks an example's prerequisites, then installs, builds and runs it.
// Without a name, it lists the examples. `npm start` runs the example `demo`.
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { checkNeeds } from '../../examples/needs.mjs';
import { hasLoopbackNetwork } from '../../examples/network.mjs';
import { prepare, root } from '../build/setup.mjs';
import { exitWithNpm } from './exit-with-npm.mjs';

const dir = join(root, 'examples');
const names = readdirSync(dir).filter((name) => existsSync(join(dir, name, 'run.mjs')));
const [name] = process.argv.slice(2);
if (names.includes(name)) {
  checkNeeds(name, await hasLoopbackNetwork(1));
  exitWithNpm();
  await prepare();
  // The example runs in this process, so that signals reach it directly.
  process.argv.splice(1, 2, join(dir, name, 'run.mjs'));
  await import(pathToFileURL(process.argv[1]).href);
} else {
  console.log(`npm run example NAME\n\nExamples: ${names.join(', ')}`);
  process.exitCode = name === undefined ? 0 : 1;
}
