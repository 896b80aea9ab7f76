import { createSocket, type Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import {
  decodeQuery,
  encodeFailure,
  encodeSuccess,
  parseWireName,
  type QueryAddress,
} from '@tserf/client/protocol';
import {
  decodeMessage,
  decodeSerfMessage,
  encodeFrame,
  encodeMessage,
  encodePushPull,
  encodeSerfMessage,
  encodeStreamUser,
  encodeTags,
  FrameDecoder,
  type GossipMessage,
  openPacket,
  type PacketSeal,
  type PushPullNode,
  StreamDecoder,
  type StreamMessage,
  serfVersions,
  type Tags,
} from '@tserf/core/pure';
import type { Agent } from './agents.ts';
import { freePort } from './ports.ts';

/**
 * Members are spread over this many loopback addresses, because an agent limits connections per
 * address.
 */
const addressCount = 8;

const seal: PacketSeal = {
  compression: false,
  keyring: undefined,
  label: '',
  verifyIncoming: true,
  verifyOutgoing: true,
};

/** Handles a declared query, given its input as raw JSON, and resolves to its output. */
export type Responder = (query: QueryAddress, json: Uint8Array, from: string) => Promise<unknown>;

/** A declared query that a member answered. Sizes refer to complete, uncompressed Serf messages. */
export interface Exchange {
  readonly name: string;
  readonly requestBytes: number;
  readonly replyBytes: number;
  readonly output: unknown;
}

export interface SimulatedMember {
  readonly name: string;
  /** Sets the tags, and notifies the agent if they have changed. */
  setTags(tags: Tags): void;
}

interface MemberState {
  node: PushPullNode;
  tags: Tags;
  respond?: Responder;
}

/**
 * Thousands of in-process members that speak the wire protocol to one real agent. They respond to
 * its probes, push/pulls and direct queries, and refute its suspicions, but never talk to each
 * other.
 */
export class SimulatedMembers {
  /** Tests and benchmarks reset this to measure a single command. */
  exchanges: Exchange[] = [];
  readonly #agent: { readonly host: string; readonly port: number };
  readonly #members = new Map<string, MemberState>();
  readonly #servers: Server[] = [];
  readonly #sockets: UdpSocket[] = [];
  #hasJoined = false;

  /** Joins the simulated members to an agent. Resolves once the member list has been sent. */
  static async join(
    agent: Agent,
    names: readonly string[],
    responderOf: (member: SimulatedMember, index: number) => Promise<Responder>,
  ): Promise<SimulatedMembers> {
    const members = new SimulatedMembers(agent);
    const port = await freePort();
    for (let index = 0; index < addressCount; index += 1)
      await members.#listen(addressOf(index).join('.'), port);
    for (const [index, name] of names.entries()) {
      const member: MemberState = { node: nodeOf(name, addressOf(index), port), tags: {} };
      const setTags = (tags: Tags) => members.#setTags(member, tags);
      members.#members.set(name, member);
      member.respond = await responderOf({ name, setTags }, index);
    }
    await once(connect(members.#agent).end(members.#state()).resume(), 'close');
    members.#hasJoined = true;
    return members;
  }

  private constructor({ gossip }: Agent) {
    const [host = '', port] = gossip.split(':');
    this.#agent = { host, port: Number(port) };
  }

  close(): void {
    this.#hasJoined = false;
    for (const each of [...this.#servers, ...this.#sockets]) each.close();
  }

  async #listen(host: string, port: number): Promise<void> {
    const server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
    const socket = createSocket('udp4').on('message', (packet) => {
      for (const part of openPacket(packet, seal).parts) this.#receive(decodeMessage(part));
    });
    this.#servers.push(server.listen({ host, port, backlog: 4_096 }));
    this.#sockets.push(socket.bind(port, host));
    await Promise.all([once(server, 'listening'), once(socket, 'listening')]);
  }

  #receive(message: GossipMessage): void {
    if (message.type === 'ping' || message.type === 'indirectPing')
      this.#send({ type: 'ack', sequence: message.sequence, payload: undefined });
    if (message.type !== 'suspect' && message.type !== 'dead') return;
    const member = this.#members.get(message.node);
    if (member !== undefined) this.#announce(member);
  }

  #accept(socket: Socket): void {
    const decoder = new StreamDecoder(seal, 'accepting');
    socket.on('error', () => socket.destroy());
    socket.on('data', (chunk: Buffer) => {
      const message = decoder.push(chunk);
      if (message?.type === 'hello')
        this.#readPipeline(socket, message.hello.node, decoder.trailing);
      else if (message !== undefined) socket.end(this.#replyTo(message));
    });
  }

  /** The agent sends each member its queries through a pipeline. */
  #readPipeline(socket: Socket, member: string, first: Uint8Array): void {
    const decoder = new FrameDecoder(seal);
    let receivedBytes = 0;
    const read = (chunk: Uint8Array) => {
      receivedBytes += chunk.length;
      for (const message of decoder.push(new Uint8Array(chunk)).flatMap(({ messages }) => messages))
        if (message.type === 'serf') this.#takeQuery(member, message.payload);
      for (const piece of encodeFrame([{ type: 'ack', receivedBytes }], seal).pieces)
        socket.write(piece);
    };
    socket.removeAllListeners('data').on('data', read);
    read(first);
  }

  #replyTo(message: StreamMessage): Uint8Array {
    if (message.type === 'pushPull') return this.#state();
    if (message.type === 'ping')
      return encodeMessage({ type: 'ack', sequence: message.ping.sequence, payload: undefined });
    return new Uint8Array();
  }

  #takeQuery(member: string, body: Uint8Array): void {
    const query = decodeSerfMessage(body);
    if (query.type !== 'query') return;
    const address = parseWireName(query.name);
    const call = decodeQuery(query.payload);
    if (address === undefined || call === undefined) return;
    const answer = async (from: string, respond: Responder) => {
      let output: unknown;
      let payload: Uint8Array;
      try {
        output = await respond(address, call.json, query.sourceNode);
        payload = encodeSuccess(output);
      } catch (error) {
        payload = encodeFailure({ code: 'FAILED', message: String(error) });
      }
      const { ltime, id } = query;
      const reply = encodeSerfMessage({
        type: 'queryResponse',
        ltime,
        id,
        from,
        flags: 0,
        payload,
      });
      const { name } = address;
      this.exchanges.push({ name, output, requestBytes: body.length, replyBytes: reply.length });
      const socket = connect({ ...this.#agent, noDelay: true });
      socket.on('error', () => socket.destroy());
      socket.end(encodeStreamUser(reply)).resume();
    };
    const respond = this.#members.get(member)?.respond;
    if (respond !== undefined) void answer(member, respond);
  }

  #setTags(member: MemberState, tags: Tags): void {
    if (isDeepStrictEqual(member.tags, tags)) return;
    member.tags = tags;
    member.node = { ...member.node, meta: metaOf(tags) };
    this.#announce(member);
  }

  #announce(member: MemberState): void {
    member.node = { ...member.node, incarnation: member.node.incarnation + 1 };
    this.#send({ ...member.node, type: 'alive', node: member.node.name });
  }

  #send(message: GossipMessage): void {
    const { host, port } = this.#agent;
    if (this.#hasJoined) this.#sockets[0]?.send(encodeMessage(message), port, host);
  }

  #state(): Uint8Array {
    const nodes = [...this.#members.values()].map(({ node }) => node);
    return encodePushPull({ join: false, nodes, userState: new Uint8Array() });
  }
}

const addressOf = (index: number) => Uint8Array.of(127, 101, 0, 1 + (index % addressCount));

/** Adds the marker of a tserf agent. Without it, nobody would ask the member's plugins. */
const metaOf = (tags: Tags) => Uint8Array.of(...encodeTags(tags, 5), 0x01);

function nodeOf(name: string, address: Uint8Array, port: number): PushPullNode {
  const meta = metaOf({});
  return { name, address, port, meta, incarnation: 1, state: 'alive', versions: serfVersions(5) };
}
