import type { RpcClient, SignerContext } from '@tserf/command';
import type { RolloutKind } from '../protocol/kind.js';
import { Submitter } from './submit.js';

/**
 * Finds the user's key for a resource, and returns a function that stops managing it, as `forget` does. That function does nothing for a
 * resource that is not managed.
 *
 * @throws {CommandError} If none of the user's keys has the role.
 */
export async function prepareForget(
  context: SignerContext,
  client: RpcClient,
  kind: RolloutKind,
  resource: string,
): Promise<() => Promise<void>> {
  const submitter = await Submitter.open({ context, client, kind, resource, otherActions: [] });
  return () => submitter.forget({ mayBeUnknown: true });
}
