#!/usr/bin/env node
// The `bin` of the root package.json: the `tserf` that npm installs from the repository's URL or
// from the archive. It is in Git, so that an installation that npm didn't build can say so.
import { existsSync } from 'node:fs';

const program = [
  // `npx tserf` in a clone also leads here.
  '../../packages/cli/bin/tserf.js',
  '../../installation/node_modules/tserf/bin/tserf.js',
]
  .map((path) => new URL(path, import.meta.url))
  .find((url) => existsSync(url));

if (program === undefined) {
  console.error(
    'Error: this tserf was installed without being built, because npm did not run its "prepare" script\n' +
      'What to do: uninstall it, and install it again with scripts allowed (--ignore-scripts=false). Or install the archive that "npm run archive" builds in a clone, which needs no scripts.',
  );
  process.exit(1);
}
await import(program.href);
