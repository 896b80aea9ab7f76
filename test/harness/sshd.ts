import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from './ports.ts';
import { Running, run } from './processes.ts';

/**
 * Starts a real SSH server on loopback for the current user. `overrides` extends its configuration.
 */
export async function startSshd(
  dir: string,
  overrides: Readonly<Record<string, string>> = {},
): Promise<{ port: number; key: string }> {
  const port = await freePort();
  const host = join(dir, 'host');
  const key = join(dir, 'key');
  for (const file of [host, key])
    await run('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', file]);
  // When started as root, sshd needs this directory for privilege separation.
  if (process.getuid?.() === 0) mkdirSync('/run/sshd', { recursive: true });
  const settings = {
    ListenAddress: `127.0.0.1:${port}`,
    HostKey: host,
    AuthorizedKeysFile: `${key}.pub`,
    PidFile: 'none',
    StrictModes: 'no',
    UsePAM: 'no',
    ...overrides,
  };
  const text = Object.entries(settings).map((line) => `${line.join(' ')}\n`);
  writeFileSync(join(dir, 'config'), text.join(''));
  const server = new Running('/usr/sbin/sshd', ['-D', '-e', '-f', join(dir, 'config')]);
  await server.printed(/Server listening/);
  return { port, key };
}
