import { randomBytes } from 'node:crypto';
import { defineCommand, printLine } from '@tserf/command';

/** The key size for AES-256. */
const KEY_BYTES = 32;

export const command = defineCommand({
  usage: 'keygen',
  description:
    'Prints a new encryption key for gossip: 32 random bytes in base64. All agents in a cluster need the same key.',
  flags: {},
  examples: [
    ['tserf agent -encrypt="$(tserf keygen)"', 'Start the first node of an encrypted cluster.'],
  ],
  async run({ io }) {
    printLine(io.stdout, randomBytes(KEY_BYTES).toString('base64'));
    return 0;
  },
});
