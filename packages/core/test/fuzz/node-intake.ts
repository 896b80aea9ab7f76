import { isDeepStrictEqual } from 'node:util';
import { Shell } from '../../src/engine/shell.js';
import { isStreamFailure } from '../../src/engine/streams/exchanges.js';
import type { SerfOutput } from '../../src/serf/output.js';
import { SerfNode } from '../../src/serf/serf-node.js';
import type { Keyring } from '../../src/wire/keyring.js';
import { encodeMessage } from '../../src/wire/message-codec.js';
import { sealPacket } from '../../src/wire/packet.js';
import { encodeMessages } from '../../src/wire/pipeline-messages.js';
import { FakeConnection, remote, settled } from '../engine/recorder-world.js';
import { serfOptions } from '../serf/nodes-under-test.js';
import { aliveOf, seeded } from '../swim/engine-under-test.js';
import { plainSeal } from '../wire/vectors.js';
import { VirtualWorld } from './virtual-world.js';

/** Virtual time between two inputs. */
const pauseMs = 1;
/**
 * Maximum number of pending timers. A node's limits on pings, members and queries should keep it
 * below this number.
 */
const timerLimit = 20_000;

/** A complete node that receives packets and streams in virtual time. Its peers are b, c and d. */
export class NodeIntake {
  readonly #world = new VirtualWorld();
  readonly #node: SerfNode;
  readonly #shell: Shell;
  readonly #failures: unknown[] = [];
  /** What the node has done since the last input. */
  readonly #effects = new Set<string>();

  constructor(keyring?: Keyring) {
    const seal = { ...plainSeal, keyring };
    this.#node = new SerfNode(serfOptions('self', 7_946, {}), seeded(1), undefined, keyring?.keys);
    this.#shell = new Shell(
      {
        node: 'self',
        own: () => ({ host: '10.0.0.1', port: 7_946 }),
        streamTimeoutMs: 10_000,
        seal,
        allowedSources: undefined,
        keyringFile: undefined,
        nameAt: () => undefined,
        member: (name) => this.#node.member(name),
        isTserf: (name, at) => this.#node.isTserf(name, at),
      },
      {
        metrics: this.#node.metrics,
        handle: (input, nowMs) => this.#observed(this.#node.handle(input, nowMs)),
      },
      this.#world,
      (error) => this.#failures.push(error),
    );
    this.#shell.feed({ type: 'start' });
    const members = ['b', 'c', 'd'].map((name, index) => encodeMessage(aliveOf(name, index + 2)));
    this.#shell.receivePacket(sealPacket(members, false, seal), remote);
    this.#effects.clear();
  }

  /**
   * Feeds a packet and returns its effects. Like the other methods, it throws if the node violates
   * an invariant.
   */
  packet(bytes: Uint8Array): string {
    this.#shell.receivePacket(bytes, remote);
    return this.#finish();
  }

  /** Feeds a packet that must not change any member. */
  harmlessPacket(bytes: Uint8Array): string {
    const before = this.#members();
    this.#shell.receivePacket(bytes, remote);
    const after = this.#members();
    if (!isDeepStrictEqual(after, before)) {
      throw new Error(`members changed from ${JSON.stringify(before)} to ${JSON.stringify(after)}`);
    }
    return this.#finish();
  }

  /** Feeds a request on an inbound stream. */
  async stream(bytes: Uint8Array): Promise<string> {
    this.#shell.receiveStream(inTwoChunks(bytes));
    await settled();
    return this.#finish();
  }

  /** Feeds the response to this node's push/pull. */
  async answer(bytes: Uint8Array): Promise<string> {
    const unreachable = this.#world.connection;
    this.#world.connection = inTwoChunks(bytes);
    try {
      await this.#shell.join(remote, true);
    } catch (error) {
      if (!isStreamFailure(error)) throw error;
    } finally {
      this.#world.connection = unreachable;
    }
    return this.#finish();
  }

  /** Feeds what the accepting side sends on one of this node's pipelines. */
  async pipelineAnswer(bytes: Uint8Array): Promise<string> {
    const unreachable = this.#world.connection;
    this.#world.connection = inTwoChunks(bytes);
    const made = this.#world.wallClockMs();
    const { payload: content, count } = encodeMessages([{ type: 'pull', id: 1, limit: 0 }]);
    const route = { node: 'b', replyTo: undefined, lane: 'calls' } as const;
    const batch = { batch: 1, content, count, made, deadline: made + 1_000 };
    this.#shell.calls.send({ type: 'batch', ...route, ...batch });
    await this.#shell.sent();
    await settled();
    await settled();
    this.#world.connection = unreachable;
    return this.#finish();
  }

  #members() {
    return [this.#node.members(), this.#node.membership.allMembers()];
  }

  #observed(outputs: SerfOutput[]): SerfOutput[] {
    for (const output of outputs) this.#effects.add(effectOf(output));
    return outputs;
  }

  #finish(): string {
    const effects = [...this.#effects].sort().join(' ');
    this.#world.pass(pauseMs);
    this.#effects.clear();
    if (this.#failures.length > 0) throw this.#failures[0];
    const { name, status } = this.#node.local;
    if (name !== 'self' || status !== 'alive') throw new Error(`the node became ${name} ${status}`);
    const { waiting } = this.#world;
    if (waiting > timerLimit) throw new Error(`${waiting} timers are waiting`);
    return effects;
  }
}

function effectOf(output: SerfOutput): string {
  if (output.type === 'report') return output.code;
  return output.type === 'event' ? output.event.type : output.type;
}

function inTwoChunks(bytes: Uint8Array): FakeConnection {
  const middle = bytes.length >> 1;
  return new FakeConnection(bytes.slice(0, middle), bytes.slice(middle), undefined);
}
