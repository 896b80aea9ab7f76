import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { replaceFile } from '@tserf/core/internal';
import type { NodeServices } from '../health/node-services.js';
import type { Log } from '../system/log/log-record.js';
import { reasonOf } from '../system/reason-of.js';
import { type LeaseHost, LeaseTable } from './lease-table.js';

type PeerStore = Pick<LeaseHost, 'savedPeers' | 'savePeers'>;

/** Creates the lease table for a real, non-simulated node. */
export function nodeLeases(
  services: NodeServices,
  stored: PeerStore & Pick<LeaseHost, 'recordOf'>,
): LeaseTable {
  return new LeaseTable({
    ...stored,
    nowMs: () => performance.now(),
    newToken: () => randomBytes(18).toString('base64url'),
    known: (service) => services.known(service),
    probe: (service) => services.probe(service),
  });
}

/** Persists service peers in a file. They are only hints, so writes happen in the background. */
export function openPeerFile(file: string, log: Log): PeerStore {
  let unsaved: string | undefined;
  let isSaving = false;
  async function saveNewest(): Promise<void> {
    isSaving = true;
    while (unsaved !== undefined) {
      const text = unsaved;
      unsaved = undefined;
      try {
        await mkdir(dirname(file), { recursive: true, mode: 0o700 });
        await replaceFile(file, text, 0o600);
      } catch (error) {
        log('WARN', `agent: Cannot save service peers to ${file}: ${reasonOf(error)}`);
      }
    }
    isSaving = false;
  }
  return {
    savedPeers: readIfPossible(file),
    savePeers(text) {
      unsaved = text;
      if (!isSaving) void saveNewest();
    },
  };
}

/**
 * Reads the file synchronously, because the handlers must subscribe to events before the agent's
 * first turn of the event loop.
 */
function readIfPossible(file: string): string | undefined {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return undefined;
  }
}
