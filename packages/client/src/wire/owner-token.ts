import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/*
 * On Windows, a token in the user's profile takes the place of the private socket. Only that user and administrators can read it. A
 * named pipe would be less safe: Node.js can neither set who may open one, nor find out who has created one.
 */

/**
 * The file with the token of the agent that this user runs at an address. Undefined on other systems, and unless the address is a
 * loopback address: while an agent listens on all addresses, Windows lets another user bind 127.0.0.1 and receive the token.
 */
export function ownerTokenFile(host: string, port: number): string | undefined {
  if (process.platform !== 'win32' || !/^(127(\.\d+){3}|::1)$/.test(host)) return undefined;
  // Not from the environment, which in a scheduled task may name the default profile that all users can read. Commands on other
  // systems don't load this module.
  const { homedir } = process.getBuiltinModule('node:os').userInfo();
  return join(homedir, 'AppData/Local/tserf/tokens', `${host.replaceAll(':', '_')}-${port}`);
}

/** Undefined if this user runs no agent with such a token at the address. */
export function readOwnerToken(host: string, port: number): string | undefined {
  try {
    const file = ownerTokenFile(host, port);
    return file === undefined ? undefined : readFileSync(file, 'utf8');
  } catch {
    return undefined;
  }
}
