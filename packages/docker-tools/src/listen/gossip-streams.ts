import {
  DecodeError,
  FrameDecoder,
  Keyring,
  type PacketSeal,
  type PipelineMessage,
  StreamDecoder,
  type StreamMessage,
} from '@tserf/core/pure';
import { type GossipNote, noteOf, readable, sealOf, serfNoteOf } from './gossip.js';
import type { Packet } from './packet.js';

/** Maximum number of streams to track. Each direction of a connection is one stream. */
const maxStreams = 200;

/** Returns the messages that a packet's payload completes. Throws a DecodeError. */
type Reader = (payload: Uint8Array) => readonly GossipNote[];

/**
 * Decodes TCP traffic between members: push/pull exchanges, messages that are too large for UDP, and
 * the pipelines between tserf members. One message may span several packets.
 */
export class GossipStreams {
  readonly #keyring: Keyring;
  readonly #readers = new Map<string, Reader>();

  constructor(keyring = new Keyring()) {
    this.#keyring = keyring;
  }

  /** Returns the messages that this packet completes. `port` is the gossip port. */
  read(packet: Packet, port: number): readonly GossipNote[] {
    const { from, to, payload } = packet;
    if (payload.length === 0) return [];
    const stream = `${from} ${to}`;
    const reader =
      this.#readers.get(stream) ?? this.#track(stream, this.#firstReader(packet, port));
    return readable(() => {
      try {
        return reader(payload);
      } catch (error) {
        if (!(error instanceof DecodeError)) throw error;
        // The capture may have begun in the middle of a pipeline.
        return this.#track(stream, pipelineReader(sealOf(payload, this.#keyring)))(payload);
      }
    });
  }

  /** Reads the first message of a stream, which is also its last unless it is a hello. */
  #firstReader({ from, to, payload }: Packet, port: number): Reader {
    const seal = sealOf(payload, this.#keyring);
    const decoder = new StreamDecoder(seal, to.endsWith(`:${port}`) ? 'accepting' : 'dialing');
    return (chunk) => {
      const message = decoder.push(chunk);
      if (message === undefined) return [];
      this.#readers.delete(`${from} ${to}`);
      if (message.type !== 'hello') return [streamNoteOf(message)];
      this.#track(`${to} ${from}`, pipelineReader(seal));
      const reader = this.#track(`${from} ${to}`, pipelineReader(seal));
      return [streamNoteOf(message), ...reader(decoder.trailing)];
    };
  }

  #track(stream: string, reader: Reader): Reader {
    this.#readers.set(stream, reader);
    const [oldest = ''] = this.#readers.keys();
    if (this.#readers.size > maxStreams) this.#readers.delete(oldest);
    return reader;
  }
}

function pipelineReader(seal: PacketSeal): Reader {
  const decoder = new FrameDecoder(seal);
  return (payload) => decoder.push(payload).flatMap(({ messages }) => messages.map(pipelineNoteOf));
}

function pipelineNoteOf(message: PipelineMessage): GossipNote {
  switch (message.type) {
    case 'serf':
      return serfNoteOf(message.payload);
    case 'call':
      return { type: 'request', name: message.name };
    case 'reply':
    case 'item':
    case 'end':
      return { type: 'response' };
    case 'pull':
    case 'cancel':
    case 'ask':
    case 'wanted':
      return { type: `request-${message.type}` };
    case 'ack':
      return { type: 'pipeline-ack' };
    case 'goodbye':
      return { type: 'goodbye' };
    default:
      return message satisfies never;
  }
}

function streamNoteOf(message: StreamMessage): GossipNote {
  switch (message.type) {
    case 'pushPull':
      return { type: 'push-pull', members: message.state.nodes.length };
    case 'ping':
      return noteOf(message.ping);
    case 'ack':
      return noteOf(message.ack);
    case 'user':
      return serfNoteOf(message.body);
    case 'hello': {
      const { isWatch, node: name, from } = message.hello;
      return { type: isWatch ? 'watch' : 'pipeline', name, from };
    }
    case 'error':
      return { type: 'error' };
    default:
      return message satisfies never;
  }
}
