import { readFileSync } from 'node:fs';
import { defineCommand, formatFlag } from '@tserf/command';

/** The supported range of agent protocol versions. */
const PROTOCOL = { max: 5, min: 2 };

export const command = defineCommand({
  usage: 'version [options]',
  description:
    'Shows the version of tserf and the versions of the agent protocol that it supports.',
  flags: { ...formatFlag },
  examples: [['tserf --version', 'Same as "tserf version".']],
  async run() {
    const version = packageVersion();
    const { max, min } = PROTOCOL;
    // Scripts read the protocol numbers from Serf's second line (protocol/command-line §4.15).
    const text = `${version}\nAgent Protocol: ${max} (Understands back to: ${min})`;
    return { text, json: { version, protocol: { max, min } } };
  },
});

/**
 * Reads `package.json`. The relative path is the same from `src/commands` and from `dist/bundle`.
 */
function packageVersion(): string {
  const file = new URL('../../package.json', import.meta.url);
  const manifest: unknown = JSON.parse(readFileSync(file, 'utf8'));
  return (manifest as { version: string }).version;
}
