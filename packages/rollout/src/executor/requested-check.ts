import { reasonOf } from '@tserf/agent/plugin';
import { orTimeout, type RolloutHost } from '../host/host.js';
import { clipReason } from '../protocol/limits.js';
import type { MessageReply } from '../protocol/messages.js';

/** How long a reply waits for a check. A later result goes into the next reply. */
const waitMs = 1_500;

/**
 * Runs a resource's health check for a coordinator, if the agent doesn't run it, as for a file
 * without a service.
 */
export class RequestedCheck {
  readonly #host: RolloutHost;
  #result: Promise<MessageReply<'check'>> | undefined;

  constructor(host: RolloutHost) {
    this.#host = host;
  }

  async run(resource: string): Promise<MessageReply<'check'>> {
    this.#result ??= this.#check(resource).catch((error) => ({
      status: 'failed',
      reason: clipReason(reasonOf(error)),
    }));
    const reply = await orTimeout(this.#host, waitMs, this.#result);
    if (reply === undefined) return { status: 'running' };
    this.#result = undefined;
    return reply;
  }

  async #check(resource: string): Promise<MessageReply<'check'>> {
    const { service, health } = this.#host.resource(resource) ?? {};
    if (health === undefined || (service !== undefined && health.watch !== undefined))
      return { status: 'not-needed' };
    await health.check(this.#host.signal);
    return { status: 'passed' };
  }
}
