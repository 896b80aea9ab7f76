// `npm run pack -- NAME...` packs the named packages, and the tserf packages that they need, into
// `packed`, and prints how to install them in a project.
import { mkdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { prepare, root } from '../build/setup.mjs';
import { pack, published, withDependencies } from './npm-packages.mjs';

const names = process.argv.slice(2).map(packageName);
if (names.length === 0) fail('Usage: npm run pack -- NAME...');
await prepare();

const destination = join(root, 'packed');
rmSync(destination, { recursive: true, force: true });
mkdirSync(destination);
const dirs = withDependencies(...names).map(({ dir }) => dir);
console.log(instructions(await pack(dirs, destination)));

/**
 * npm looks up dependencies and optional peers in the registry even if it is given their tarballs.
 * A registry that isn't a URL prevents that, and unlike an unreachable one, isn't retried for
 * minutes. pnpm uses a tarball for another package's dependency only if an override says so.
 */
function instructions(tarballs) {
  const overrides = [...tarballs].map(
    ([name, path]) => `  "${name}": file:vendor/${basename(path)}`,
  );
  const settings = ['overrides:', ...overrides];
  // Recent versions of pnpm fail until told whether to run these scripts, which tserf doesn't need.
  if (tarballs.has('@tserf/docker-tools'))
    settings.push('allowBuilds: { cpu-features: false, protobufjs: false, ssh2: false }');
  return `
Packed ${[...tarballs.keys()].join(', ')}.

In your project, copy the archives, and turn off the registry for @tserf:

  mkdir -p vendor && cp '${destination.replaceAll("'", "'\\''")}'/*.tgz vendor
  printf '\\n# "Invalid URL" means that an archive is missing.\\n@tserf:registry=none\\n' >> .npmrc

With npm, install all of them at once. If one is missing, npm says only "Invalid URL".

  npm install ./vendor/tserf-*.tgz

With pnpm, add this to pnpm-workspace.yaml, which you may have to create:

${settings.join('\n')}

and run:

  pnpm add ./vendor/tserf-*.tgz`;
}

/** Accepts a package's directory, such as `core`, or its name. */
function packageName(argument) {
  const found = published.find(({ name, dir }) => [name, basename(dir)].includes(argument));
  return found?.name ?? fail(`Unknown package "${argument}".`);
}

function fail(message) {
  console.error(`${message}\n\nPackages: ${published.map(({ dir }) => basename(dir)).join(', ')}`);
  process.exit(1);
}
