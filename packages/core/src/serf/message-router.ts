import type { BroadcastQueue } from '../swim/broadcast-queue.js';
import { DecodeError } from '../wire/decode-error.js';
import { maxNameBytes } from '../wire/member-name.js';
import { readMessage } from '../wire/serf-codec.js';
import { type SerfMessage, serfMessageType } from '../wire/serf-messages.js';
import type { BroadcastQueues } from './broadcast-queues.js';
import type { SerfContext } from './context.js';
import type { Intents } from './intents.js';
import type { ReceivedQueries } from './queries/received-queries.js';
import type { Replies } from './queries/replies.js';
import type { SentQueries } from './queries/sent-queries.js';
import type { UserEvents } from './user-events.js';
import type { CrashWatch } from './watching/crash-watch.js';

export interface MessageRouterParts {
  readonly queues: BroadcastQueues;
  readonly intents: Intents;
  readonly events: UserEvents;
  readonly received: ReceivedQueries;
  readonly sent: SentQueries;
  readonly replies: Replies;
  readonly crashWatch: CrashWatch;
}

/**
 * The maximum datagram size. Only query responses, which can arrive over TCP, may be larger
 * (protocol/serf §14.5).
 */
const packetLimitBytes = 65_507;

/**
 * A queued message keeps its whole packet in memory, so messages from packets above this size are
 * copied first.
 */
const smallPacketBytes = 2_048;

type Received = Extract<
  SerfMessage,
  { type: 'join' | 'leave' | 'userEvent' | 'query' | 'queryResponse' }
>;

/**
 * Decodes Serf messages, dispatches them to the right component, and rebroadcasts new ones
 * (protocol/serf §4).
 */
export class MessageRouter {
  readonly #context: SerfContext;
  readonly #parts: MessageRouterParts;

  constructor(context: SerfContext, parts: MessageRouterParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Handles one message, including its type byte. */
  receive(body: Uint8Array): void {
    if (body.length === 0) return;
    if (body.length > packetLimitBytes && body[0] !== serfMessageType.queryResponse) {
      const detail = `a message of type ${body[0]} is ${body.length} bytes, too large for a packet`;
      this.#context.refuse(detail);
      return;
    }
    const message = this.#decode(body);
    if (message === undefined) return;
    const { queues, intents, events, received, sent, replies, crashWatch } = this.#parts;
    switch (message.type) {
      case 'join':
        this.#report(message, message.node);
        if (intents.applyJoin(message)) this.#rebroadcast(queues.intents, body);
        break;
      case 'leave':
        this.#report(message, message.node);
        if (intents.applyLeave(message)) this.#rebroadcast(queues.intents, body);
        break;
      case 'userEvent':
        this.#report(message, message.name);
        if (events.take(message)) this.#rebroadcast(queues.events, body);
        break;
      case 'query':
        this.#report(message, message.name);
        if (received.take(message)) this.#rebroadcast(queues.queries, body);
        break;
      case 'queryResponse':
        if (message.from.length > maxNameBytes) {
          const detail = `the sender name in a response is too long (${message.from.length} characters)`;
          this.#context.refuse(detail);
          break;
        }
        this.#report(message, message.from);
        sent.receive(message);
        break;
      case 'relay':
        replies.relay(message);
        break;
      case 'crashReport':
        crashWatch.receive(message);
        break;
      case 'state':
      case 'conflictResponse':
      case 'keyRequest':
      case 'keyResponse':
        this.#context.refuse(`a ${message.type} is not valid as a standalone message`);
        break;
      default:
        message satisfies never;
    }
  }

  /** Rebroadcasts another member's message byte for byte, which preserves unknown fields. */
  #rebroadcast(queue: BroadcastQueue, body: Uint8Array): void {
    queue.add(body.buffer.byteLength > smallPacketBytes ? body.slice() : body);
  }

  #report({ type: kind }: Received, name: string): void {
    this.#context.emit({ type: 'report', code: 'messageReceived', kind, name });
  }

  #decode(body: Uint8Array): SerfMessage | undefined {
    const message = readMessage(body);
    if (!(message instanceof DecodeError)) return message;
    this.#context.refuse(message.message);
    return undefined;
  }
}
