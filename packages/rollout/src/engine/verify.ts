// See docs/internals/protocol/content.md, "Verification".

import { nodesWithPlugin } from '@tserf/agent/plugin';
import { liveNames, orTimeout } from '../host/host.js';
import { type NodeSample, sampleOf } from '../protocol/limits.js';
import type { MessageInput, MessageReply } from '../protocol/messages.js';
import type { EngineParts } from './parts.js';

/** How long to delay a reply while a verification is running. */
const replyWaitMs = 1_000;

/** Verifies this node's installed files for `status -verify`. */
export async function verifyLocally(
  { host, executors }: EngineParts,
  { resource, id }: MessageInput<'verify'>,
): Promise<MessageReply<'verify'>> {
  const selected = executors.all.filter(({ name }) => name === (resource ?? name));
  const all = Promise.all(selected.map(({ integrity }) => integrity.verify(id)));
  return { status: (await orTimeout(host, replyWaitMs, all)) === undefined ? 'running' : 'done' };
}

/**
 * Asks all live members to verify their installed files. In the result, `silent` lists only
 * unresponsive members that are known to run the plugin.
 */
export async function verifyEverywhere(
  { host }: EngineParts,
  input: MessageInput<'verify'>,
): Promise<{ running: NodeSample; silent: NodeSample }> {
  const peers = nodesWithPlugin(await host.inventory(), host.kind.plugin);
  const running: string[] = [];
  const silent: string[] = [];
  await Promise.all(
    liveNames(host).map(async (name) => {
      const { reply, failure } = await host.ask(name, 'verify', input);
      if (reply?.status === 'running') running.push(name);
      else if (failure === 'silent' && peers.some((peer) => peer.name === name)) silent.push(name);
    }),
  );
  return { running: sampleOf(running.sort()), silent: sampleOf(silent.sort()) };
}
