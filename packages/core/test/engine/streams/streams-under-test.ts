import { Log } from '../../../src/engine/log.js';
import { AcceptedStreams } from '../../../src/engine/streams/accepted-streams.js';
import { DialedStreams } from '../../../src/engine/streams/dialed-streams.js';
import { Exchanges } from '../../../src/engine/streams/exchanges.js';
import type { TransportInput } from '../../../src/serf/input.js';
import { Metrics } from '../../../src/swim/metrics.js';
import { nodeMetrics } from '../../../src/swim/node-metrics.js';
import type { Ping, PushPullState } from '../../../src/wire/messages.js';
import type { PacketSeal } from '../../../src/wire/packet.js';
import { StreamDecoder, type StreamMessage, sealStream } from '../../../src/wire/stream.js';
import { done } from '../../steps.js';
import { plainSeal } from '../../wire/vectors.js';
import { RecorderWorld } from '../recorder-world.js';

export const ping: Ping = {
  type: 'ping',
  sequence: 7,
  node: 'me',
  sourceAddress: undefined,
  sourcePort: 0,
  sourceNode: '',
};

export const stateOf = (text: string): PushPullState => ({
  join: true,
  nodes: [],
  userState: new TextEncoder().encode(text),
});
export const ours = stateOf('ours');
export const theirs = stateOf('theirs');

/**
 * Sets up streams on a fake core, which sends a state and either accepts or rejects the one it
 * receives.
 */
export function setUp(
  options: { seal?: PacketSeal; state?: PushPullState | undefined; refusal?: string } = {},
) {
  const seal = options.seal ?? plainSeal;
  const state = 'state' in options ? options.state : ours;
  const world = new RecorderWorld();
  const metrics = new Metrics(nodeMetrics);
  const inputs: TransportInput[] = [];
  const feed = (input: TransportInput): void => {
    inputs.push(input);
    if (input.type === 'pushPullReady' || input.type === 'pushPullRequest') {
      if (state !== undefined) {
        exchanges.stateFor(input.exchange, { ...state, userState: done(state.userState) });
      }
    }
    if (input.type === 'pushPullAnswer' || input.type === 'pushPullRequest') {
      exchanges.merged(input.exchange, options.refusal);
    }
  };
  const log = new Log(world);
  const exchanges = new Exchanges(feed);
  const streamOptions = {
    node: 'me',
    own: () => ({ host: '10.0.0.1', port: 7946 }),
    streamTimeoutMs: 5_000,
    seal,
  };
  const parts = { world, log, metrics, keyWatch: undefined, feed, runInBackground: () => {} };
  const dialed = new DialedStreams(streamOptions, parts, exchanges);
  const accepted = new AcceptedStreams(streamOptions, parts, exchanges, () => {});
  return { world, metrics, inputs, dialed, accepted };
}

export function readWith(
  role: 'accepting' | 'dialing',
  written: readonly Uint8Array[],
  seal = plainSeal,
) {
  const decoder = new StreamDecoder(seal, role);
  let message: StreamMessage | undefined;
  for (const bytes of written) message = decoder.push(bytes) ?? message;
  return message;
}

export const answerOf = (message: Uint8Array, seal = plainSeal) =>
  sealStream(message, seal, 'accepted');
export const requestOf = (message: Uint8Array, seal = plainSeal) =>
  sealStream(message, seal, 'dialed');
