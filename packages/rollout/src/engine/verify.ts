import { askAll, orTimeout } from '../host/host.js';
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
): Promise<{ running: NodeSample; silent: NodeSample; mismatch: string | undefined }> {
  // The client repeats the request until all have finished.
  const { replies, unknown, mismatch } = await askAll(host, 'verify', input, { tries: 1 });
  const running = [...replies].flatMap(([name, { status }]) => (status === 'running' ? name : []));
  return { running: sampleOf(running.sort()), silent: sampleOf(unknown), mismatch };
}
