// `npm run archive` builds the package that npm builds from the repository's URL, as
// one file that installs without a registry and without scripts.
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { root } from '../build/setup.mjs';
import { npm } from './npm-packages.mjs';

const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
// npm's own name for the file is also that of the `tserf` of `npm run pack`, which needs others.
const archive = join(root, `tserf-complete-${version}.tgz`);

console.log('Building and packing, which takes a few minutes …');
const dir = mkdtempSync(join(tmpdir(), 'tserf-archive-'));
try {
  await npm('pack', root, '--ignore-scripts=false', '--loglevel=warn', `--pack-destination=${dir}`);
  copyFileSync(join(dir, `tserf-${version}.tgz`), archive);
} finally {
  for (const each of [dir, join(root, 'installation')])
    rmSync(each, { recursive: true, force: true });
}
console.log(`
Packed ${archive}. To install it, run:

  npm install --global ./${basename(archive)}`);
