import { bool, formatTable, text, toJson } from '@tserf/command';
import type { Engine } from '../engine/engine.js';
import { whyNotLocal } from '../engine/locality.js';
import { mapContainers } from '../network/container-map.js';
import { compareSetup, parseSetupDb } from '../setup/setup-db.js';
import { defineEngineCommand } from './common/engine.js';
import { readGivenFile } from './common/given-file.js';

export const command = defineEngineCommand({
  usage: 'docker map [options] [cluster]',
  description: [
    "Lists the containers of one cluster or all clusters with their host network interfaces, which you need to capture a node's packets or cut its connection.",
    'Docker connects each container through a veth pair. One end is eth0 in the container, and the other is attached to the network bridge on the host. To see the interfaces, run this command as root on the Docker host.',
  ],
  flags: {
    all: bool('Also list containers that tserf did not create.', false),
    check: text(
      'FILE',
      'Compare the containers with this setup.db, and exit with 1 if they differ.',
    ),
  },
  examples: [
    [
      "tcpdump -i $(tserf docker map lab | awk '/lab-001/ { print $5 }')",
      'Capture the packets of one node.',
    ],
  ],
  isReadOnly: true,
  async run({ args: [cluster], flags }, { engine }) {
    const rows = await mapContainers(engine, { isAll: flags.all, cluster });
    const isComplete = rows.every(({ address, veth }) => address === undefined || veth);
    const note = isComplete ? undefined : await unknownInterfacesText(engine);
    if (flags.check !== undefined) {
      const file = await readGivenFile(flags.check, 'the file');
      const changes = compareSetup(parseSetupDb(file), rows);
      const text = changes.join('\n') || `${flags.check} is up to date`;
      return { text, json: { changes }, note, exitCode: changes.length === 0 ? 0 : 1 };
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
    return { text: table, json: toJson(rows), note };
  },
});

async function unknownInterfacesText(engine: Engine): Promise<string> {
  const reason = await whyNotLocal(engine);
  return reason === undefined
    ? 'Some interfaces are unknown: run this as root on the Docker host.'
    : `The interfaces are unknown: the Docker Engine at ${engine.name} ${reason}.`;
}
