import { reasonOf } from '@tserf/agent/experimental';
import { orTimeout, type RolloutHost } from '../host/host.js';
import { clipReason } from '../protocol/limits.js';
import type { MessageReply } from '../protocol/messages.js';
import { failingCompanion } from '../switching/companions.js';

/** How long a reply waits for a check. A later result goes into the next reply. */
const waitMs = 1_500;

/**
 * Runs those checks for a coordinator that the report on a resource's service doesn't cover: the one
 * of a file without a service, and those of companions.
 */
export class RequestedCheck {
  readonly #host: RolloutHost;
  #result: Promise<MessageReply<'check'>> | undefined;

  constructor(host: RolloutHost) {
    this.#host = host;
  }

  /** @param watched The service whose reports the coordinator gets. */
  async run(resource: string, watched: string | undefined): Promise<MessageReply<'check'>> {
    this.#result ??= this.#check(resource, watched).catch((error) => ({
      status: 'failed',
      reason: clipReason(reasonOf(error)),
    }));
    const reply = await orTimeout(this.#host, waitMs, this.#result);
    if (reply === undefined) return { status: 'running' };
    this.#result = undefined;
    return reply;
  }

  async #check(name: string, watched: string | undefined): Promise<MessageReply<'check'>> {
    const { signal } = this.#host;
    const resource = this.#host.resource(name);
    const { service, health, companions } = resource ?? {};
    if (watched !== undefined && service !== undefined && service !== watched)
      return { status: 'moved' };
    const isMonitored = watched !== undefined && health?.watch !== undefined;
    if (health === undefined || (isMonitored && !companions?.size)) return { status: 'not-needed' };
    if (!isMonitored) await health.check(signal);
    const companion = await failingCompanion(resource, signal);
    if (companion === undefined) return { status: 'passed' };
    return { status: 'failed', reason: clipReason(companion.reason), isCompanion: true };
  }
}
