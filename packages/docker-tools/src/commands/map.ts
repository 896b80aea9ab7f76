import { bool, formatTable, text, toJson } from '@tserf/command';
import { defineEngineCommand } from './common/engine.js';
import { readGivenFile } from './common/given-file.js';

export const command = defineEngineCommand({
  usage: 'docker map [options] [cluster]',
  description: [
    "Lists the containers of one cluster, or of all, with the network interface of this machine that leads to each: what you need to capture a node's packets or to cut its connection.",
    'Docker connects each container by a virtual cable. Its one end is eth0 in the container, the other a veth on the machine, in the bridge of the network. To see it, run this command as root on the machine of the engine.',
  ],
  flags: {
    all: bool('Also list containers that tserf has not created.', false),
    check: text(
      'FILE',
      'Compare the containers with this setup.db, and exit with 1 if they differ.',
    ),
  },
  examples: [
    [
      "tcpdump -i $(tserf docker map lab | awk '/lab-001/ { print $5 }')",
      'See the packets of one node.',
    ],
  ],
  changesNothing: true,
  async run({ args: [cluster], flags }, { tools, engine }) {
    const rows = await tools.mapContainers(engine, { isAll: flags.all, cluster });
    if (flags.check !== undefined) {
      const file = await readGivenFile(flags.check, 'the file');
      const changes = tools.compareSetup(tools.parseSetupDb(file), rows);
      const text = changes.join('\n') || `${flags.check} is up to date`;
      return { text, json: { changes }, exitCode: changes.length === 0 ? 0 : 1 };
    }
    const table = formatTable(
      ['NODE', 'CONTAINER', 'NETWORK', 'ADDRESS', 'VETH'],
      rows.map(({ containerId, ...row }) => [
        row.node,
        containerId.slice(0, 12),
        row.network,
        row.address,
        row.veth,
      ]),
    );
    const note = rows.some(({ address, veth }) => address !== undefined && veth === undefined)
      ? 'Some interfaces are unknown: run this as root, on the machine of the engine.'
      : undefined;
    return { text: table, json: toJson(rows), note };
  },
});
