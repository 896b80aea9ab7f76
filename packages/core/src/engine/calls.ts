/*
 * The application's thread keeps track of calls, and encodes their messages in batches. The engine
 * only carries those. Each direction has its own pipelines, because a reply must go to the address
 * of the member that the call names, where an impostor can't receive it.
 */

import { printable } from '../common/printable.js';
import { endpointOfMember, isAt, type SerfMember } from '../serf/member.js';
import { formatEndpoint } from '../wire/endpoint.js';
import type { DecodedFrame } from '../wire/pipeline-frames.js';
import { encodeMessages } from '../wire/pipeline-messages.js';
import type { Log } from './log.js';
import type { OutgoingMessages } from './outgoing-messages.js';
import type { Peer } from './pipelines/accepted-pipelines.js';
import type { BatchFailure, CallCommand } from './protocol.js';
import type { World } from './world.js';

export interface CallsOptions {
  readonly node: string;
  /** The member with this name, whatever its status. */
  readonly member: (name: string) => SerfMember | undefined;
}

export interface CallsParts {
  readonly world: World;
  readonly log: Log;
  readonly outgoing: Pick<OutgoingMessages, 'sendBatch'>;
}

/** How long gossip may take to bring the new address of a member that has restarted. */
const newAddressWait = { attempts: 20, intervalMs: 50 };

/** Forwards the messages of calls between the application and other members. */
export class Calls {
  readonly #options: CallsOptions;
  readonly #parts: CallsParts;

  constructor(options: CallsOptions, parts: CallsParts) {
    this.#options = options;
    this.#parts = parts;
  }

  /**
   * The member's status doesn't matter here. The application has seen it alive, and if it has begun
   * to leave since then, it still responds.
   */
  send({ batch, node, replyTo, lane, content, count, made, deadline }: CallCommand): void {
    const { world, outgoing } = this.#parts;
    const settle = (failure?: BatchFailure) =>
      world.notify({ type: 'batchSettled', batch, failure });
    const member = this.#options.member(node);
    const to = member === undefined ? replyTo : endpointOfMember(member);
    if (node === this.#options.node) {
      // This needs no limit, because the application's own budgets have one.
      const arrival = { from: node, replyTo: undefined, arrived: made, stalledMs: 0 };
      world.notify({ type: 'batch', content, ...arrival });
      settle();
    } else if (to === undefined) {
      settle({ reason: 'the member is no longer in the member list', mayHaveArrived: false });
    } else {
      const offsetMs = world.nowMs() - world.wallClockMs();
      const route = { node, to, lane, madeMs: made + offsetMs, deadlineMs: deadline + offsetMs };
      outgoing.sendBatch(route, { type: 'encoded', payload: content, count }, settle);
    }
  }

  /** Waits briefly if the member list has another address for a peer. */
  async admit(peer: Peer): Promise<void> {
    const { world } = this.#parts;
    const { attempts, intervalMs } = newAddressWait;
    for (let left = attempts; left > 0 && this.#isImpostor(peer); left -= 1)
      await new Promise<void>((resolve) => world.at(world.nowMs() + intervalMs, resolve));
  }

  /** Passes on what a frame has about calls. Returns false if the application has no room for it. */
  receive(frame: DecodedFrame, peer: Peer): boolean {
    const { world, log } = this.#parts;
    const { node: from, endpoint } = peer;
    let messages = frame.messages.filter(({ type }) => type !== 'serf');
    // All other messages name a call by its ID, which an impostor doesn't know.
    if (this.#isImpostor(peer) && messages.some(({ type }) => type === 'call')) {
      const text = `serf: Ignoring a request from ${formatEndpoint(endpoint)}: it claims to be from ${printable(from)}, which has another address`;
      log.write({ level: 'WARN', text, limit: 'impostor', lasting: true });
      messages = messages.filter(({ type }) => type !== 'call');
    }
    if (messages.length === 0) return true;
    if (!world.hasRoomFor(from)) return false;
    const isWhole = messages.length === frame.messages.length;
    world.notify({
      type: 'batch',
      from,
      replyTo: this.#options.member(from) === undefined ? endpoint : undefined,
      content: isWhole ? frame.content : encodeMessages(messages).payload,
      arrived: world.wallClockMs(),
      stalledMs: world.stalledMs(),
    });
    return true;
  }

  #isImpostor({ node, endpoint }: Peer): boolean {
    const member = this.#options.member(node);
    return member !== undefined && !isAt(member, endpoint);
  }
}
