import type { CallCommand } from '../../src/engine/protocol.js';
import { Shell, type ShellOptions } from '../../src/engine/shell.js';
import type { SerfInput } from '../../src/serf/input.js';
import type { SerfOutput } from '../../src/serf/output.js';
import { Metrics } from '../../src/swim/metrics.js';
import { nodeMetrics } from '../../src/swim/node-metrics.js';
import type { Endpoint } from '../../src/wire/endpoint.js';
import type { PacketSeal } from '../../src/wire/packet.js';
import { encodeFrame, FrameDecoder } from '../../src/wire/pipeline-frames.js';
import {
  encodeMessages,
  type Hello,
  type PipelineMessage,
} from '../../src/wire/pipeline-messages.js';
import { joined, StreamDecoder, sealHello } from '../../src/wire/stream.js';
import { serfVersions } from '../../src/wire/versions.js';
import { plainSeal } from '../wire/vectors.js';
import { FakeConnection, RecorderWorld, remote, settled } from './recorder-world.js';

/**
 * A shell around a core that only records its inputs. The node is `me`, and `n9` is a tserf member
 * at `remote`. Each dial gets a new connection, unless the test sets `dialFailure`.
 */
export class ShellUnderTest {
  readonly world = new RecorderWorld();
  readonly metrics = new Metrics(nodeMetrics);
  readonly inputs: SerfInput[] = [];
  readonly connections: FakeConnection[] = [];
  readonly addresses = new Map<string, Endpoint>([['n9', remote]]);
  readonly shell: Shell;
  dialFailure: Error | undefined;
  #outputs: SerfOutput[] = [];

  constructor(options: Partial<ShellOptions> = {}) {
    const { world, metrics } = this;
    world.dial = async (to, timeoutMs) => {
      world.dialed.push({ to, timeoutMs });
      await settled();
      if (this.dialFailure !== undefined) throw this.dialFailure;
      const connection = new FakeConnection();
      this.connections.push(connection);
      return connection;
    };
    const handle = (input: SerfInput) => {
      if (input.type !== 'start') this.inputs.push(input);
      return this.#outputs.splice(0);
    };
    this.shell = new Shell(
      {
        node: 'me',
        own: () => ({ host: '10.0.0.1', port: 7946 }),
        streamTimeoutMs: 10_000,
        seal: plainSeal,
        allowedSources: undefined,
        keyringFile: undefined,
        nameAt: () => undefined,
        member: (name) => this.#member(name),
        isTserf: () => true,
        ...options,
      },
      { metrics, handle },
      world,
      (error) => {
        throw error;
      },
    );
  }

  /** Makes the shell execute outputs of the core. */
  async perform(...outputs: SerfOutput[]): Promise<void> {
    this.#outputs = outputs;
    this.shell.feed({ type: 'start' });
    await this.turns();
  }

  /** Sends a batch of one message to `n9`. It has the message's ID as its number. */
  sendBatch(message: PipelineMessage & { id: number }, changes: Partial<CallCommand> = {}) {
    const made = this.world.wallClockMs();
    const content = encodeMessages([message]).payload;
    const route = { node: 'n9', replyTo: undefined, lane: 'calls' } as const;
    const times = { made, deadline: made + 30_000 };
    const batch = { batch: message.id, content, count: 1 };
    this.shell.calls.send({ type: 'batch', ...route, ...times, ...batch, ...changes });
    return content;
  }

  /** Opens an inbound pipeline from `n9`. */
  async accept(hello: Partial<Hello> = {}, ...chunks: Uint8Array[]): Promise<FakeConnection> {
    const connection = new FakeConnection(joined([helloOf(hello), ...chunks]));
    this.shell.receiveStream(connection);
    await settled();
    return connection;
  }

  /** Advances the clock, and runs the timers that become due. */
  async pass(ms: number): Promise<void> {
    const { world } = this;
    const untilMs = world.now + ms;
    for (;;) {
      await this.turns();
      world.timers.sort((one, other) => one.atMs - other.atMs);
      const [next] = world.timers;
      if (next === undefined || next.atMs > untilMs) break;
      world.now = Math.max(world.now, next.atMs);
      while ((world.timers[0]?.atMs ?? Number.POSITIVE_INFINITY) <= world.now)
        world.timers.shift()?.run();
    }
    world.now = untilMs;
  }

  /** Waits for as many turns of the event loop as it takes to dial and to send a few frames. */
  async turns(): Promise<void> {
    for (let turn = 0; turn < 8; turn += 1) await settled();
  }

  /** The notices other than log lines. */
  get notices() {
    return this.world.notices.filter(({ type }) => type !== 'log');
  }

  #member(name: string) {
    const at = this.addresses.get(name);
    const versions = serfVersions(5);
    return (
      at && { name, address: at.host, port: at.port, tags: {}, status: 'alive' as const, versions }
    );
  }
}

export function helloOf(changes: Partial<Hello> = {}, seal: PacketSeal = plainSeal): Uint8Array {
  const peer = { from: 'n9', address: Uint8Array.of(10, 0, 0, 9), port: remote.port };
  return sealHello({ version: 1, node: 'me', ...peer, isWatch: false, ...changes }, seal);
}

export function frameOf(...messages: PipelineMessage[]): Uint8Array {
  return joined([...encodeFrame(messages, plainSeal).pieces]);
}

/** Decodes what was written to an outbound pipeline. `bytes` counts what follows the hello. */
export function sentOn(connection: FakeConnection | undefined) {
  const decoder = new StreamDecoder(plainSeal, 'accepting');
  const first = decoder.push(joined(connection?.written ?? []));
  const { trailing } = decoder;
  return { first, bytes: trailing.length, messages: messagesIn(trailing) };
}

/** Decodes what was written to an inbound pipeline. */
export function answersOn({ written }: FakeConnection): PipelineMessage[] {
  return messagesIn(joined(written));
}

function messagesIn(bytes: Uint8Array): PipelineMessage[] {
  return new FrameDecoder(plainSeal).push(bytes).flatMap(({ messages }) => messages);
}

/** Acknowledges everything that was written to an outbound pipeline. */
export function acknowledge(connection: FakeConnection | undefined): void {
  connection?.arrive(frameOf({ type: 'ack', receivedBytes: sentOn(connection).bytes }));
}
