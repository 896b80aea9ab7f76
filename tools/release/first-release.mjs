// `node tools/release/first-release.mjs KEY_FILE` prepares the commit of the first release, once the project
// owns its names. It stores the public release key, applies first-release.patch, which tells readers
// to install the published packages, and removes itself. See docs/internals/releasing.md.
//
// `npm run lint` checks that the patch still applies. If it doesn't, edit its lines to match; the
// line numbers and counts don't matter.
import { execFileSync } from 'node:child_process';
import { createPublicKey } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { root } from '../build/setup.mjs';
import { projectUrl } from './project-url.mjs';

const patchFile = 'tools/release/first-release.patch';

const read = (file) => readFileSync(resolve(root, file), 'utf8');
const git = (args, input) => execFileSync('git', args, { cwd: root, input });

const [keyFile] = process.argv.slice(2);
if (keyFile === undefined) fail('Usage: node tools/release/first-release.mjs KEY_FILE');
const key = createPublicKey(readFileSync(keyFile));
if (key.asymmetricKeyType !== 'ec')
  fail(`${keyFile} is not an EC key; see docs/internals/releasing.md`);
if (git(['status', '--porcelain']).length > 0)
  fail('Commit or remove your changes first, and keep the key outside the repository.');

const patch = read(patchFile)
  .replaceAll('%PROJECT_URL%', projectUrl)
  .replaceAll('%IMAGE%', `ghcr.io${new URL(projectUrl).pathname}`);
git(['apply', '--recount'], patch);

const pem = key.export({ type: 'spki', format: 'pem' }).trim();
replace('packaging/install.sh', "release_key=''", `release_key='${pem}'`);
replace('packages/core/src/common/release.ts', "releaseKey = ''", `releaseKey = \`${pem}\``);
git(['rm', '--quiet', patchFile, 'tools/release/first-release.mjs']);
console.log(
  'The key is in place, and the pages describe the release. Review and commit the changes.',
);

function replace(file, text, replacement) {
  writeFileSync(resolve(root, file), read(file).replace(text, replacement));
}

function fail(message) {
  console.error(message);
  process.exit(1);
}
