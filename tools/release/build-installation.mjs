// The `prepare` script of the root package.json. npm runs it in a temporary clone when someone
// installs the repository's URL, and `npm run archive` runs it here. Otherwise, .npmrc turns it off.
//
// It builds the packages, and copies them with their locked dependencies to
// `installation/node_modules`. npm leaves that directory alone, unlike the package's own
// `node_modules`, and asks the registry for no tserf package.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { prepare, root } from '../build/setup.mjs';
import { published } from './npm-packages.mjs';

/** The settings that say how to reach the registry. */
const registrySetting =
  /^npm_config_([@/_]|(registry|cache|userconfig|globalconfig|offline|prefer_o\w+|\w*proxy|ca|cafile|cert|key|strict_ssl|fetch_\w+|replace_registry_host)$)/i;

// For `npx tserf` in a clone, npm 10 runs this script in spite of .npmrc.
const { npm_command, npm_config_local_prefix } = process.env;
if (npm_command === 'exec' && npm_config_local_prefix === root) process.exit(0);

refuseGlobalLink();
forgetUsersFlags();
await prepare();

const installation = join(root, 'installation');
rmSync(installation, { recursive: true, force: true });
const { copyInstalledPackages } = await import('@tserf/docker-tools/installed-packages');
const dirs = published.map(({ dir }) => dir);
// The packages of `tserf plugin new` link to the installation for their types.
await copyInstalledPackages(dirs, installation, { hasTypes: true });

/** Without `--install-links`, npm links the global package to the clone, and then deletes that. */
function refuseGlobalLink() {
  const { npm_config_global, npm_config_location, npm_config_install_links } = process.env;
  const isGlobal = npm_config_global === 'true' || npm_config_location === 'global';
  if (!isGlobal || npm_config_install_links === 'true') return;
  console.error(
    'Error: npm would install tserf as a link to a temporary directory\n' +
      'What to do: repeat the command with --install-links',
  );
  process.exit(1);
}

/**
 * npm passes its flags to scripts as variables. Those such as `--global` and `--omit=dev` are meant
 * for the user's installation, and would break the build's own.
 */
function forgetUsersFlags() {
  for (const name of Object.keys(process.env))
    if (/^npm_config_/i.test(name) && !registrySetting.test(name)) delete process.env[name];
  // With NODE_ENV=production, npm would leave out the compiler.
  process.env['npm_config_include'] = 'dev';
}
