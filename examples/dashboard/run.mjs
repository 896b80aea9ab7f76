import { createServer } from 'node:net';
import { Machine, until } from '../machines.mjs';

/** The role of each machine. */
const roles = `lb web web db lb web api cache web api worker db
  web api worker web cache api web db worker api web mon`.split(/\s+/);
const sites = ['fra1', 'ams1', 'fra1', 'hel1', 'ams1'];

const count = Number(process.argv[3] ?? 8);
if (!(count >= 5 && count <= roles.length)) {
  console.error(`The number of machines must be from 5 to ${roles.length}.`);
  process.exit(1);
}

console.log(`Starting ${count} machines.`);
const machines = [];
/** Stand-ins for the databases, caches and other services that the agents check. */
const services = new Map();
for (const [index, role] of roles.slice(0, count).entries()) {
  const number = roles.slice(0, index + 1).filter((each) => each === role).length;
  const machine = new Machine(`${role}-${number}`, `10.0.0.${index + 1}`);
  machines.push(machine);
  services.set(
    machine,
    createServer((socket) => socket.destroy()).listen(machine.port(9000), machine.address),
  );
  if (role === 'web')
    machine.service('shop', '[ -e shop/current ] && exec node shop/current/server.mjs');
  const site = sites[index % sites.length];
  await machine.agent('node.yaml', (text) => {
    const common = text.replaceAll('ROLE', role).replace('SITE', site);
    return role === 'web' ? common : common.replace(/ +apps:.*/s, '');
  });
}
const [first, , , , secondBalancer] = machines;
const members = (flag) => first.read(`tserf members ${flag}`);
await until(
  'all have joined',
  async () => (await members('-status=alive')).split('\n').length === count,
);
const address = await first
  .read('tserf dashboard')
  .then((url) => url.replace('10.0.0.1:7380', `${first.address}:${first.port(7380)}`));
console.log(`\nOpen the dashboard, and watch three things go wrong:\n${address}`);

first.copy('../deploy/shop/server.mjs', '/srv/release/server.mjs');
await deploy('1.0');
await first.read('perl -pi -e s/1.0/1.1/ release/server.mjs');
await deploy('1.1');

console.log('\nThe database stops, a release is broken, and a machine crashes.');
for (const [{ name }, service] of services) if (name.startsWith('db-')) service.close();
await first.read(
  `echo "throw new Error('the table discounts does not exist')" >> release/server.mjs`,
);
await deploy('1.2');
secondBalancer.crash();
await until('the crash is noticed', () => members('-status=failed'));
await until('the check fails', () => members('-tag down=db'));

console.log(`\nFind all three on the dashboard. Ctrl-C stops the cluster.\n${address}`);

async function deploy(version) {
  await first.run(
    `tserf deploy shop ${version} ./release -to role=web -batch=50% | grep "^shop .* on "`,
  );
}
