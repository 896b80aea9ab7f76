import { Machine, until } from '../machines.mjs';

const shop = new Machine('shop', '10.0.0.5');
await shop.agent('dns.yaml');

const [web1, web2, web3] = [1, 2, 3].map(
  (number) => new Machine(`web-${number}`, `10.0.0.1${number}`),
);
await Promise.all([web1.agent('web.yaml'), web2.agent('web.yaml')]);
const dig = 'dig @10.0.0.5 -p 5300 +short';
await expectAddresses(2);
await shop.run(`${dig} web.cluster.internal | sort`);
await shop.run(`${dig} SRV _web._tcp.cluster.internal | sort`);

console.log('\nweb-3 joins, and web-1 crashes:');
await web3.agent('web.yaml');
await expectAddresses(3);
web1.crash();
await expectAddresses(2);
await shop.run(`${dig} web.cluster.internal | sort`);
process.exit();

function expectAddresses(count) {
  return until(`${count} web servers are found`, async () => {
    const output = await shop.read(`${dig} web.cluster.internal`);
    return output.trim().split('\n').length === count;
  });
}
