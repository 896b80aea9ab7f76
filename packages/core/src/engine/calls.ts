/*
 * A call carries one `Cluster.request`. Each direction has its own pipeline, because a reply must
 * go to the address of the member that the call names, where an impostor can't receive it:
 *
 *   caller   ── call ──→   responder
 *            ←── reply ──
 *
 * The application's thread keeps track of calls and their timeouts. The engine only forwards them.
 */

import { printable } from '../common/printable.js';
import { endpointOfMember, isAt, type SerfMember } from '../serf/member.js';
import { type Endpoint, formatEndpoint } from '../wire/endpoint.js';
import { ownedBytes } from '../wire/msgpack-reader.js';
import type { DialerMessage } from '../wire/pipeline-messages.js';
import { utf8Bytes } from '../wire/utf8.js';
import type { Log } from './log.js';
import type { OutgoingMessages } from './outgoing-messages.js';
import type { Peer } from './pipelines/accepted-pipelines.js';
import type { CallCommand } from './protocol.js';
import type { World } from './world.js';

export interface CallsOptions {
  readonly node: string;
  readonly responseLimitBytes: number;
  /** The member with this name, whatever its status. */
  readonly member: (name: string) => SerfMember | undefined;
}

export interface CallsParts {
  readonly world: World;
  readonly log: Log;
  readonly outgoing: Pick<OutgoingMessages, 'send' | 'hasRoom'>;
}

/** How long gossip may take to bring the new address of a member that has restarted. */
const newAddressWait = { attempts: 20, intervalMs: 50 };

type CallMessage = Exclude<DialerMessage, { type: 'serf' }>;

/** Forwards calls and replies between the application and other members. */
export class Calls {
  readonly #options: CallsOptions;
  readonly #parts: CallsParts;

  constructor(options: CallsOptions, parts: CallsParts) {
    this.#options = options;
    this.#parts = parts;
  }

  execute(command: CallCommand): void {
    if (command.type === 'call') this.#call(command);
    else this.#reply(command);
  }

  /** Waits briefly if the member list has another address for a peer. */
  async admit(peer: Peer): Promise<void> {
    const { world } = this.#parts;
    const { attempts, intervalMs } = newAddressWait;
    for (let left = attempts; left > 0 && this.#isImpostor(peer); left -= 1)
      await new Promise<void>((resolve) => world.at(world.nowMs() + intervalMs, resolve));
  }

  receive(message: CallMessage, peer: Peer): void {
    const { world, log } = this.#parts;
    const { id } = message;
    const { node: from, endpoint: replyTo } = peer;
    const payload = message.payload && ownedBytes(message.payload);
    if (message.type === 'reply') {
      world.notify({ type: 'reply', id, from, outcome: message.outcome, payload });
    } else if (this.#isImpostor(peer)) {
      const text = `serf: Ignoring a request from ${formatEndpoint(replyTo)}: it claims to be from ${printable(from)}, which has another address`;
      log.write({ level: 'WARN', text, limit: 'impostor', lasting: true });
    } else {
      const deadline = world.wallClockMs() + message.timeoutMs;
      world.notify({ type: 'call', id, from, replyTo, name: message.name, payload, deadline });
    }
  }

  /**
   * The member's status doesn't matter here. The application has seen it alive, and if it has begun
   * to leave since then, it still responds.
   */
  #call({ id, node, name, payload, deadline }: Extract<CallCommand, { type: 'call' }>): void {
    const { world } = this.#parts;
    const failed = (reason: string) => world.notify({ type: 'callFailed', id, reason });
    const member = this.#options.member(node);
    const timeoutMs = Math.max(0, Math.ceil(deadline - world.wallClockMs()));
    const message = { type: 'call', id, name, timeoutMs, payload } as const;
    if (member === undefined) failed('the member is no longer in the member list');
    else this.#send({ node, endpoint: endpointOfMember(member) }, message, timeoutMs, failed);
  }

  #reply(command: Extract<CallCommand, { type: 'reply' }>): void {
    const { id, node, replyTo, deadline } = command;
    const peer = { node, endpoint: replyTo };
    const leftMs = deadline - this.#parts.world.wallClockMs();
    if (leftMs <= 0 || this.#isImpostor(peer)) return;
    let { outcome, payload } = command;
    const problem = outcome === 'ok' ? this.#problemWith(payload?.length ?? 0, replyTo) : undefined;
    if (problem !== undefined) {
      outcome = 'REMOTE_ERROR';
      payload = utf8Bytes(`its response was not sent: ${problem}`);
    }
    this.#send(peer, { type: 'reply', id, outcome, payload }, leftMs);
  }

  /** Why a response of this size can't be sent, if it can't. */
  #problemWith(bytes: number, to: Endpoint): string | undefined {
    const { responseLimitBytes: limit } = this.#options;
    if (bytes > limit) return `response exceeds limit of ${limit} bytes`;
    if (this.#parts.outgoing.hasRoom(to, bytes)) return undefined;
    return 'too many large responses are waiting to be sent; make fewer such requests at once';
  }

  #send(peer: Peer, message: CallMessage, leftMs: number, failed?: (reason: string) => void): void {
    const { world, outgoing } = this.#parts;
    const { node, endpoint: to } = peer;
    if (node === this.#options.node) this.receive(message, peer);
    else outgoing.send({ node, to, message, deadlineMs: world.nowMs() + leftMs, failed });
  }

  #isImpostor({ node, endpoint }: Peer): boolean {
    const member = this.#options.member(node);
    return member !== undefined && !isAt(member, endpoint);
  }
}
