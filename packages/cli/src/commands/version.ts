import { defineCommand, formatFlag } from '@tserf/command';
import { tserfVersion } from '@tserf/core/internal';

/** The supported range of agent protocol versions. */
const PROTOCOL = { max: 5, min: 2 };

export const command = defineCommand({
  usage: 'version [options]',
  description:
    'Shows the version of tserf and the versions of the agent protocol that it supports.',
  flags: { ...formatFlag },
  examples: [['tserf --version', 'Same as "tserf version".']],
  async run() {
    const version = tserfVersion();
    const { max, min } = PROTOCOL;
    // Scripts read the protocol numbers from Serf's second line (protocol/command-line §4.15).
    const text = `${version}\nAgent Protocol: ${max} (Understands back to: ${min})`;
    return { text, json: { version, protocol: { max, min } } };
  },
});
