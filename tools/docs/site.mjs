// `npm run docs` serves the documentation site, and `npm run docs:build` builds it into
// docs/site/dist. Both do all the setup. Other arguments go to VitePress, such as `-- --port=8080`.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { install, prepare, root } from '../build/setup.mjs';

const site = join(root, 'docs/site');

await prepare();
install(site);
console.log('Generating the API reference …');
run('api.mjs');
run('node_modules/vitepress/bin/vitepress.js', ...process.argv.slice(2));

function run(...args) {
  const { status } = spawnSync(process.execPath, args, { cwd: site, stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}
