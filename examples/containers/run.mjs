import { execSync } from 'node:child_process';
import { Machine, until } from '../machines.mjs';

const registry = new Machine('registry', '10.0.0.5');
registry.copy('registry.yml', '/etc/docker/registry/config.yml');
registry.start('docker-registry serve /etc/docker/registry/config.yml');
const image = `${registry.address}:5000/shop`;
await until('the registry responds', () =>
  fetch(`http://${registry.address}:5000/v2/`).catch(() => false),
);

// The simulated machines all share this computer's Docker Engine, so only one of them runs
// containers.
const web = new Machine('web-1', '10.0.0.11');
process.on('exit', () => {
  const images = '$(docker image ls --quiet --filter "reference=$IMAGE")';
  const env = { ...process.env, IMAGE: image };
  execSync(`docker rm -f example-shop; docker image rm -f ${images}`, { env, stdio: 'ignore' });
});
for (const file of ['Dockerfile', 'index.html']) web.copy(`shop/${file}`);
await web.read('cp $(command -v busybox) shop');
await web.agent('web.yaml');

await release('1.0');
await release('1.1');

console.log('\nAn image that does not work:');
await web.run(`perl -pi -e 's/"httpd.*/"false"]/' shop/Dockerfile`);
await release('1.2');
process.exit();

async function release(version) {
  await web.run(`echo "shop ${version}" > shop/index.html`);
  await web.run(`docker build -q -t 10.0.0.5:5000/shop:${version} shop`);
  await web.run(`docker push -q 10.0.0.5:5000/shop:${version}`);
  await web.run(`tserf deploy example-shop ${version}`);
  const answer = await fetch(`http://${web.address}:8080`);
  console.log(`  web-1 runs ${(await answer.text()).trim()}`);
}
