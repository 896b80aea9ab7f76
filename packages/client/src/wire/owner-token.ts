import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/*
 * On Windows, a token in the user's profile replaces the private socket. Only that user and
 * administrators can read it. A named pipe would be less secure, because Node.js can neither
 * restrict who opens one nor find out who created it.
 */

/**
 * Returns the path of the token file for an agent that the current user runs at this address.
 * Returns undefined unless the address is a loopback address on Windows. Wildcard addresses are
 * excluded because Windows would let another user bind 127.0.0.1 on the same port and receive the
 * token.
 */
export function ownerTokenFile(host: string, port: number): string | undefined {
  if (process.platform !== 'win32' || !/^(127(\.\d+){3}|::1)$/.test(host)) return undefined;
  // Don't use the environment: in a scheduled task, it may point to the default profile, which all
  // users can read. The module is loaded lazily because only Windows needs it.
  const { homedir } = process.getBuiltinModule('node:os').userInfo();
  return join(homedir, 'AppData/Local/tserf/tokens', `${host.replaceAll(':', '_')}-${port}`);
}

/** Returns undefined if there is no such token for the address. */
export function readOwnerToken(host: string, port: number): string | undefined {
  try {
    const file = ownerTokenFile(host, port);
    return file === undefined ? undefined : readFileSync(file, 'utf8');
  } catch {
    return undefined;
  }
}
