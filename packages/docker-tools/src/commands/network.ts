import { commandTable, defineCommandGroup, formatTable, toJson } from '@tserf/command';
import { listNetworks } from '../network/networks.js';
import { defineEngineCommand } from './common/engine.js';

const ls = defineEngineCommand({
  usage: 'docker network ls [options]',
  description:
    'Lists the networks of an engine. ICC shows whether containers in a network can reach each other, which gossip requires. INTERFACE is the network bridge on the Docker host.',
  isReadOnly: true,
  async run(_, { engine }) {
    const networks = await listNetworks(engine);
    const rows = networks.map(({ name, driver, subnets, interfaceName, allowsTraffic }) => {
      const icc = interfaceName && (allowsTraffic ? 'on' : 'off');
      return [name, driver, subnets.join(', '), icc, interfaceName];
    });
    const table = formatTable(['NETWORK', 'DRIVER', 'SUBNET', 'ICC', 'INTERFACE'], rows);
    return { text: table, json: toJson(networks) };
  },
});

export const command = defineCommandGroup({
  name: 'docker network',
  description:
    'Shows which networks allow gossip. All other commands, such as "create" and "rm", are forwarded to "docker network"; "docker network -h" lists them.',
  commands: commandTable({ ls: ['Lists networks and whether they allow gossip', async () => ls] }),
});
