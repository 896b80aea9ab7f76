// Applies a node's own record. Every agent loads this file.

import { join } from 'node:path';
import { printable } from '@tserf/core/internal';
import type { NodeRecord } from '../node/node-record.js';
import { drainAll, drainTag } from '../node/tags/drain-tag.js';
import type { LocalTags } from '../node/tags/local-tags.js';
import type { AgentStateFiles } from '../state/agent-state-files.js';
import { AgentStartError } from '../system/start-error.js';
import { maintenanceTag, shortTime } from './command.js';
import { RecordStore } from './record-store.js';
import { recordsFormat } from './saved-records.js';

/**
 * Reads the records before the node starts, so that during maintenance no member ever sees the node
 * without its `drain` tag.
 *
 * @throws {AgentStartError} With `code` `RETIRED`.
 */
export async function openRecords(
  node: string,
  dir: string,
  tags: LocalTags,
  stateFiles: AgentStateFiles,
): Promise<RecordStore> {
  const file = await stateFiles.open(join(dir, '.node-records'), recordsFormat);
  const store = new RecordStore(node, file);
  const { own } = store;
  // After a retirement that has failed or was interrupted, the agent starts in order to finish it.
  if (own?.type === 'retired' && !store.isRetiring) {
    const message = `This node was retired by ${printable(own.by)} at ${shortTime(own.atMs)}`;
    const remedy = `to let it join as a new node, delete ${store.path}`;
    throw new AgentStartError('RETIRED', message, { remedy });
  }
  if (own !== undefined)
    await setOwnTags(own, (name, value) => tags.setForPlugin(store, name, value, async () => {}));
  return store;
}

/** Sets or removes the tags that a record implies. Never rejects. */
export async function setOwnTags(
  own: NodeRecord | undefined,
  setTag: (name: string, value: string | undefined) => Promise<void>,
): Promise<void> {
  const until = own?.type === 'maintenance' ? shortTime(own.untilMs) : undefined;
  // Room is always made for the `drain` tag, and it spreads by gossip even if sending it times out.
  await Promise.allSettled([setTag(drainTag, own && drainAll), setTag(maintenanceTag, until)]);
}
