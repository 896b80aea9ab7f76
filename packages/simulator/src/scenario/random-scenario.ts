import { RandomSource } from '../determinism/random-source.js';
import type { NetworkModel, Nodes } from '../network/network.js';
import { nodeNames, type Scenario, type Step } from './scenario.js';

/** Faults start after the initial joins. */
const firstFaultMs = 8_000;

/** The inputs for generating a scenario's faults. */
interface Draw {
  readonly random: RandomSource;
  readonly names: readonly string[];
  readonly untilMs: number;
}

/**
 * Generates a scenario from a seed, with 5 to 100 nodes (usually few), random network quality and
 * random faults. The first node always comes back, so that the others have a node to join.
 */
export function randomScenario(seed: number): Scenario {
  const random = new RandomSource(seed).fork(3);
  const nodes = randomSize(random);
  const runMs = random.integer(20_000, 60_000);
  const draw: Draw = { random, names: nodeNames(nodes), untilMs: runMs };
  const steps = [
    { atMs: 0, do: 'network', network: randomNetwork(random) } as const,
    ...Array.from({ length: random.integer(2, 4 + Math.floor(nodes / 8)) }, () =>
      random.pick(kindsOfFaults)(draw),
    ).flat(),
    ...Array.from({ length: random.integer(1, 3) }, () => random.pick(kindsOfTraffic)(draw)).flat(),
  ];
  return {
    name: `seed ${seed}`,
    nodes,
    profile: random.pick(['lan', 'local']),
    compression: random.chance(0.2),
    encryption: random.chance(0.1),
    crashWatch: random.chance(0.4) || draw.names.filter(() => random.chance(0.7)),
    mixedWithSerf: random.chance(0.15),
    steps: steps.sort((one, other) => one.atMs - other.atMs),
    runMs,
    // Allow a long time to converge, because a leave that gossip failed to deliver only spreads by
    // push/pull, which takes several minutes.
    settleMs: 900_000,
  };
}

function randomSize(random: RandomSource): number {
  const share = random.next();
  if (share < 0.65) return random.integer(5, 12);
  if (share < 0.9) return random.integer(13, 30);
  if (share < 0.97) return random.integer(31, 60);
  return random.integer(61, 100);
}

function randomNetwork(random: RandomSource): NetworkModel {
  const isGood = random.chance(0.3);
  return {
    latencyMs: random.between(0.1, 10),
    jitterMs: random.between(0, 15),
    loss: isGood ? 0 : random.between(0, 0.1),
    duplication: isGood ? 0 : random.between(0, 0.05),
    reordering: isGood ? 0 : random.between(0, 0.1),
    reorderingDelayMs: random.between(1, 300),
  };
}

/** Each generator returns the steps for one fault. */
const kindsOfFaults: readonly ((draw: Draw) => Step[])[] = [
  crash,
  crash,
  restart,
  leave,
  pause,
  pause,
  stutter,
  latePackets,
  cut,
  cut,
  split,
  split,
  badNetwork,
  newTags,
  forceLeave,
  massRestart,
  oneWayLoss,
  reject,
  breakConnections,
  crashBehindProxy,
  resetDuringFault,
  resetDuringFault,
];

/** Generators for application traffic. */
const kindsOfTraffic: readonly ((draw: Draw) => Step[])[] = [events, events, query, newKey];

function crash({ random, names, untilMs }: Draw): Step[] {
  const node = random.pick(names);
  const atMs = random.between(firstFaultMs, untilMs);
  const isFinal = node !== names[0] && random.chance(0.4);
  return [
    { atMs, do: 'crash', node, silent: random.chance(0.4) },
    ...(isFinal ? [] : [comeBack(random, node, atMs, untilMs)]),
  ];
}

function restart({ random, names, untilMs }: Draw): Step[] {
  const atMs = random.between(firstFaultMs, untilMs);
  return [{ atMs, do: 'restart', node: random.pick(names), address: randomAddress(random) }];
}

function leave({ random, names, untilMs }: Draw): Step[] {
  const node = random.pick(names);
  const atMs = random.between(firstFaultMs, untilMs);
  const isFinal = node !== names[0] && random.chance(0.5);
  return [{ atMs, do: 'leave', node }, ...(isFinal ? [] : [comeBack(random, node, atMs, untilMs)])];
}

function comeBack(random: RandomSource, node: string, goneMs: number, untilMs: number): Step {
  return {
    atMs: random.between(goneMs, untilMs),
    do: 'start',
    node,
    address: randomAddress(random),
  };
}

function pause({ random, names, untilMs }: Draw): Step[] {
  return random.sample(names, random.integer(1, 3)).map((node) => ({
    atMs: random.between(firstFaultMs, untilMs),
    do: 'pause',
    node,
    forMs: random.between(200, 20_000),
    first: random.chance(0.8) ? 'packets' : 'timers',
  }));
}

function stutter({ random, names, untilMs }: Draw): Step[] {
  return [
    {
      atMs: random.between(firstFaultMs, untilMs),
      do: 'stutter',
      node: random.pick(names),
      stallMs: random.between(50, 1_500),
      runMs: random.between(20, 1_500),
      forMs: random.between(2_000, 30_000),
    },
  ];
}

function latePackets({ random, names, untilMs }: Draw): Step[] {
  return [
    {
      atMs: random.between(firstFaultMs, untilMs),
      do: 'latePackets',
      node: random.pick(names),
      byMs: random.between(50, 3_000),
      forMs: random.between(2_000, 20_000),
    },
  ];
}

function cut(draw: Draw): Step[] {
  const { random, untilMs } = draw;
  return [
    {
      atMs: random.between(firstFaultMs, untilMs),
      do: 'cut',
      from: someNodes(draw),
      to: someNodes(draw),
      forMs: random.between(500, 30_000),
      sendErrors: random.chance(0.3),
    },
  ];
}

function oneWayLoss(draw: Draw): Step[] {
  const { random, untilMs } = draw;
  return [
    {
      atMs: random.between(firstFaultMs, untilMs),
      do: 'loss',
      from: someNodes(draw),
      to: someNodes(draw),
      loss: random.between(0.3, 0.9),
      forMs: random.between(1_000, 30_000),
    },
  ];
}

function reject(draw: Draw): Step[] {
  const { random, untilMs } = draw;
  return [
    {
      atMs: random.between(firstFaultMs, untilMs),
      do: 'reject',
      from: someNodes(draw),
      to: someNodes(draw),
      tcpOnly: random.chance(0.5),
      forMs: random.between(500, 40_000),
    },
  ];
}

function breakConnections(draw: Draw): Step[] {
  const { random, untilMs } = draw;
  return Array.from({ length: random.integer(1, 4) }, () => ({
    atMs: random.between(firstFaultMs, untilMs),
    do: random.pick(['resetConnections', 'dropConnections'] as const),
    nodes: someNodes(draw),
  }));
}

function crashBehindProxy(draw: Draw): Step[] {
  return crash(draw).flatMap((step): Step[] =>
    step.do === 'crash' ? [{ atMs: 0, do: 'proxy', node: step.node }, step] : [step],
  );
}

/** Resets all connections while another fault makes members hard to reach. */
function resetDuringFault(draw: Draw): Step[] {
  const { random } = draw;
  const fault = random.pick([pause, stutter, latePackets, cut, badNetwork, oneWayLoss, reject]);
  return fault(draw).flatMap((step): Step[] => [
    step,
    { atMs: step.atMs + random.between(-300, 2_000), do: 'resetConnections', nodes: 'all' },
  ]);
}

function split({ random, names, untilMs }: Draw): Step[] {
  const shuffled = random.sample(names, names.length);
  const first = random.integer(1, names.length - 1);
  const second = random.chance(0.3) ? random.integer(first, names.length) : names.length;
  return [
    {
      atMs: random.between(firstFaultMs, untilMs),
      do: 'partition',
      groups: [shuffled.slice(0, first), shuffled.slice(first, second)],
      forMs: random.between(1_000, 40_000),
    },
  ];
}

function badNetwork({ random, untilMs }: Draw): Step[] {
  return [
    {
      atMs: random.between(firstFaultMs, untilMs),
      do: 'network',
      network: { loss: random.between(0.2, 0.7), duplication: random.between(0, 0.3) },
      forMs: random.between(1_000, 15_000),
    },
  ];
}

function newTags({ random, names, untilMs }: Draw): Step[] {
  const node = random.pick(names);
  return Array.from({ length: random.integer(1, 3) }, (_, index) => ({
    atMs: random.between(firstFaultMs, untilMs),
    do: 'setTags',
    node,
    tags: { role: random.pick(['web', 'db', 'cache']), version: String(index) },
  }));
}

function forceLeave({ random, names, untilMs }: Draw): Step[] {
  const [node = '', target = ''] = random.sample(names, 2);
  return [
    {
      atMs: random.between(firstFaultMs, untilMs),
      do: 'forceLeave',
      node,
      target,
      prune: random.chance(0.5),
    },
  ];
}

/** Generates a burst of events from random nodes. */
function events({ random, names, untilMs }: Draw): Step[] {
  const atMs = random.between(firstFaultMs, untilMs);
  const burstId = random.integer(1, 1e9);
  return Array.from({ length: random.integer(1, 20) }, (_, index) => ({
    atMs: atMs + random.between(0, 2_000),
    do: 'event',
    node: random.pick(names),
    name: `event ${burstId}-${index}`,
  }));
}

function query({ random, names, untilMs }: Draw): Step[] {
  return [
    {
      atMs: random.between(firstFaultMs, untilMs),
      do: 'query',
      node: random.pick(names),
      name: `query ${random.integer(1, 1e9)}`,
      relayFactor: random.chance(0.5) ? random.integer(1, 4) : 0,
      endEarly: random.chance(0.5),
    },
  ];
}

/**
 * Generates a key operation. It only installs or lists keys, which is harmless for nodes that miss
 * the operation.
 */
function newKey({ random, names, untilMs }: Draw): Step[] {
  return [
    {
      atMs: random.between(firstFaultMs, untilMs),
      do: 'keys',
      node: random.pick(names),
      operation: random.pick(['install', 'list'] as const),
      key: 2,
    },
  ];
}

/** Restarts most of the cluster at once, as a careless deployment does. */
function massRestart({ random, names, untilMs }: Draw): Step[] {
  const atMs = random.between(firstFaultMs, untilMs);
  const nodes = random.sample(names, random.integer(2, names.length));
  return nodes.map((node) => ({ atMs: atMs + random.between(0, 500), do: 'restart', node }));
}

function someNodes({ random, names }: Draw): Nodes {
  if (random.chance(0.3)) return 'all';
  return random.sample(names, random.integer(1, Math.ceil(names.length / 3)));
}

function randomAddress(random: RandomSource): 'same' | 'new' {
  return random.chance(0.3) ? 'new' : 'same';
}
