// `npm run package` builds the Linux server packages into `dist`, each with a bundled Node.js. `npm
// run package -- x64` builds one architecture, and `npm run package -- x64.deb` a single package.
// With `--cache` after that, as `tserf setup` passes it, the output goes to `.cache/packages`.
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { prepare, root } from '../build/setup.mjs';
import { nfpmModule, nfpmPath } from '../test/components.mjs';
import { nodeVersion, verifyNodeArchive } from './bundled-node.mjs';
import { projectUrl } from './project-url.mjs';

const wanted = process.argv[2] ?? '';
const files = ['x64', 'arm64'].flatMap((arch) =>
  ['deb', 'rpm', 'tar.gz'].map((format) => ({ arch, format, name: `${arch}.${format}` })),
);
const selected = files.filter(({ name }) => name.startsWith(wanted));
if (selected.length === 0) {
  fail(
    `Unknown package "${wanted}". Available packages: ${files.map(({ name }) => name).join(', ')}`,
  );
}
const needsNfpm = selected.some(({ format }) => format !== 'tar.gz');
const nfpm = needsNfpm ? (nfpmPath ?? installNfpm()) : '';

const { version } = JSON.parse(readFileSync(join(root, 'packages/cli/package.json'), 'utf8'));
process.env['VERSION'] = version;
process.env['PROJECT_URL'] = projectUrl;
await prepare();

const dist = join(root, process.argv[3] === '--cache' ? `.cache/packages/${wanted}` : 'dist');
const dir = mkdtempSync(join(tmpdir(), 'tserf-package-'));
process.once('exit', () => rmSync(dir, { recursive: true, force: true }));
const run = (command, ...args) => execFileSync(command, args, { cwd: dir, stdio: 'inherit' });

const { copyInstalledPackages } = await import('@tserf/docker-tools/installed-packages');
const parts = ['cli', 'docker-tools', 'aws-tools'].map((name) => join(root, 'packages', name));
await copyInstalledPackages(parts, join(dir, 'tserf'));
// Remove the optional native addon, in case an npm that ran install scripts has compiled it.
rmSync(join(dir, 'tserf/node_modules/ssh2/lib/protocol/crypto/build'), {
  recursive: true,
  force: true,
});
cpSync(join(root, 'packaging'), dir, { recursive: true });
cpSync(join(root, 'packaging/install.sh'), join(dir, 'tserf/install.sh'));
cpSync(join(root, 'LICENSE'), join(dir, 'tserf/LICENSE'));
for (const file of documentation()) cpSync(join(root, file), join(dir, 'tserf', file));
rmSync(dist, { recursive: true, force: true });
mkdirSync(dist, { recursive: true });
cpSync(join(root, 'packaging/install.sh'), join(dist, 'install.sh'));

for (const { arch, format, name } of selected) {
  const node = `node-linux-${arch}`;
  if (!existsSync(join(dir, node))) {
    mkdirSync(join(dir, node));
    run('npm', 'pack', '--silent', `${node}@${nodeVersion}`);
    const archive = join(dir, `${node}-${nodeVersion}.tgz`);
    verifyNodeArchive(archive, arch);
    run('tar', '-xzf', archive, '-C', node, '--strip-components=1');
  }
  cpSync(join(dir, node, 'bin/node'), join(dir, 'tserf/node'));
  cpSync(join(dir, node, 'LICENSE'), join(dir, 'tserf/LICENSE.node'));
  const file = join(dist, `tserf-${name}`);
  if (format === 'tar.gz') {
    run('tar', '-czf', file, '--owner=0', '--group=0', 'tserf');
  } else {
    process.env['ARCH'] = arch === 'x64' ? 'amd64' : arch;
    run(nfpm, 'package', `--packager=${format}`, `--target=${file}`);
  }
}
const checksums = selected.map(({ name }) => {
  const hash = createHash('sha256').update(readFileSync(join(dist, `tserf-${name}`)));
  return `${hash.digest('hex')}  tserf-${name}\n`;
});
// sha256sum ignores the comment, which ties the signature to a version for `tserf setup`.
writeFileSync(join(dist, 'SHA256SUMS'), `# tserf ${version}\n${checksums.join('')}`);
console.log(`Packages and install.sh: ${dist}`);

/** The pages, and the examples and READMEs that they link to. */
function documentation() {
  const paths = ['docs', ':!docs/site', 'examples', ':(glob)*.md', ':(glob)packages/*/README.md'];
  const output = execFileSync('git', ['ls-files', ...paths], { cwd: root, encoding: 'utf8' });
  return output.trim().split('\n');
}

function installNfpm() {
  const binDir = join(root, '.cache/nfpm');
  console.log('Building nfpm, which creates .deb and .rpm files …');
  const { status } = spawnSync('go', ['install', nfpmModule], {
    env: { ...process.env, GOBIN: binDir, GOTOOLCHAIN: 'auto' },
    stdio: 'inherit',
  });
  if (status !== 0)
    fail('Cannot build nfpm. Install Go 1.21 or later, or nfpm: https://nfpm.goreleaser.com');
  return join(binDir, 'nfpm');
}

function fail(message) {
  console.error(message);
  process.exit(1);
}
