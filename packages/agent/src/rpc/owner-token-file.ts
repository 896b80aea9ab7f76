import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { ownerTokenFile } from '@tserf/client/protocol';
import type { Access } from '../auth/access.js';

/**
 * On Windows, a token file that gives the agent's own user full permissions. A new token is
 * generated at each start.
 */
export class OwnerTokenFile {
  readonly path: string;
  #isRemoved = false;

  /** @throws {Error} If the address is not a loopback address, or the file cannot be written. */
  constructor({ host, port }: { readonly host: string; readonly port: number }, access: Access) {
    const path = ownerTokenFile(host, port);
    if (path === undefined) throw new Error("'rpc_addr' is not a loopback address");
    this.path = path;
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, access.newOwnerToken());
  }

  /**
   * Removes the file. Call this before closing the port, because the path may then belong to the
   * next agent. Idempotent.
   */
  remove(): void {
    if (this.#isRemoved) return;
    this.#isRemoved = true;
    try {
      rmSync(this.path);
    } catch {
      // A leftover file is harmless, because no other agent accepts its token.
    }
  }
}
