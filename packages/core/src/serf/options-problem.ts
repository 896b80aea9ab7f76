import type { SwimProfile } from '../swim/options.js';
import { encodeTags, metaLimitBytes } from '../wire/tags.js';
import type { Tags } from './member.js';
import type { SerfOptions } from './options.js';
import { userEventLimitBytes } from './user-events.js';

/** The settings available to an application: the timing profile and the Serf layer's options. */
export type NodeSettings = Omit<SerfOptions, 'swim'> & { readonly swim: SwimProfile };

/** A validation rule. `expected` completes the sentence "… must be". */
interface Rule {
  readonly expected: string;
  readonly accepts: (value: unknown) => boolean;
}

type Rules<Options> = { readonly [Name in keyof Options]-?: Rule };

/**
 * Returns why the settings are invalid, or `undefined` if they are valid. The message names the
 * option as the application spells it: `swim.retransmitMult must be a whole number, 1 or more; got
 * 0`. Checks that also exist in Serf use Serf's wording.
 */
export function optionsProblem(settings: NodeSettings): string | undefined {
  return (
    protocolProblem(settings.protocol) ??
    firstProblem('swim', settings.swim, swimRules) ??
    probeProblem(settings.swim) ??
    eventLimitProblem(settings.userEventSizeLimit) ??
    firstProblem('serf', settings, serfRules) ??
    tagsProblem(settings.tags, settings.protocol)
  );
}

/** Returns why the tags are invalid, or `undefined` if they are valid. */
export function tagsProblem(tags: Tags, protocol: number): string | undefined {
  if (encodeTags(tags, protocol).length <= metaLimitBytes) return undefined;
  return `Encoded length of tags exceeds limit of ${metaLimitBytes} bytes`;
}

const nonNegativeInteger = integerFrom(0);
const count = integerFrom(1);
/** A sub-millisecond interval would turn a timer into a busy loop. */
const duration = numberWhere('0, or at least 1 millisecond', (ms) => ms === 0 || ms >= 1);
const timeout = numberWhere('at least 1 millisecond', (ms) => ms >= 1);
const flag: Rule = { expected: 'true or false', accepts: (value) => typeof value === 'boolean' };

/** An interval of 0 disables the corresponding loop. */
const swimRules: Rules<SwimProfile> = {
  streamTimeoutMs: timeout,
  indirectChecks: nonNegativeInteger,
  retransmitMult: count,
  suspicionMult: count,
  suspicionMaxTimeoutMult: count,
  pushPullIntervalMs: duration,
  probeIntervalMs: duration,
  probeTimeoutMs: timeout,
  awarenessMaxMultiplier: count,
  gossipNodes: nonNegativeInteger,
  gossipIntervalMs: duration,
  gossipToTheDeadMs: duration,
};

/** The largest response that can be sent over a stream. Receivers reject anything longer. */
const streamLimitBytes = 16 * 1_024 * 1_024;

const serfRules: Rules<Omit<SerfOptions, 'swim' | 'tags' | 'protocol' | 'crashWatch' | 'seeds'>> = {
  broadcastTimeoutMs: duration,
  leavePropagateDelayMs: duration,
  reapIntervalMs: duration,
  reconnectIntervalMs: duration,
  healIntervalMs: duration,
  replaySeeds: flag,
  reconnectTimeoutMs: duration,
  tombstoneTimeoutMs: duration,
  flapTimeoutMs: duration,
  recentIntentTimeoutMs: duration,
  queueCheckIntervalMs: duration,
  queueDepthWarning: nonNegativeInteger,
  maxQueueDepth: nonNegativeInteger,
  disableCoordinates: flag,
  minQueueDepth: nonNegativeInteger,
  userEventSizeLimit: nonNegativeInteger,
  querySizeLimit: nonNegativeInteger,
  queryResponseSizeLimit: nonNegativeInteger,
  queryResponseStreamLimit: integerFrom(0, streamLimitBytes),
  queryTimeoutMult: numberWhere('a positive number', (value) => value > 0),
  disableNameResolution: flag,
  disableKeyWarning: flag,
  disableBursts: flag,
  hasAgent: flag,
};

function integerFrom(min: number, max = Number.MAX_SAFE_INTEGER): Rule {
  const range = max < Number.MAX_SAFE_INTEGER ? `from ${min} to ${max}` : `${min} or more`;
  return numberWhere(
    `a whole number, ${range}`,
    (value) => Number.isInteger(value) && value >= min && value <= max,
  );
}

function numberWhere(expected: string, accepts: (value: number) => boolean): Rule {
  return { expected, accepts: (value) => Number.isFinite(value) && accepts(value as number) };
}

function firstProblem<Options extends object>(
  group: string,
  options: Options,
  rules: Rules<Options> | Partial<Rules<Options>>,
): string | undefined {
  const values = new Map<string, unknown>(Object.entries(options));
  for (const [name, { expected, accepts }] of Object.entries<Rule>(rules as Rules<Options>)) {
    const value = values.get(name);
    if (!accepts(value)) return `${group}.${name} must be ${expected}; got ${String(value)}`;
  }
  return undefined;
}

function probeProblem({ probeIntervalMs, probeTimeoutMs }: SwimProfile): string | undefined {
  // With probes disabled, the timeout only applies to other members' indirect ping requests.
  if (probeIntervalMs === 0 || probeTimeoutMs < probeIntervalMs) return undefined;
  return (
    `swim.probeTimeoutMs (${probeTimeoutMs}) must be shorter than swim.probeIntervalMs (${probeIntervalMs}): ` +
    'indirect probes and the stream fallback use the rest of the interval'
  );
}

function eventLimitProblem(limit: number): string | undefined {
  if (!(limit > userEventLimitBytes)) return undefined;
  return `user event size limit exceeds limit of ${userEventLimitBytes} bytes`;
}

/** The Serf protocol versions that this node can speak (protocol/serf §1). */
const protocolRange = { min: 2, max: 5 } as const;

function protocolProblem(protocol: number): string | undefined {
  const { min, max } = protocolRange;
  const range = `Must be in range: [${min}, ${max}]`;
  if (protocol < min) return `Protocol version '${protocol}' too low. ${range}`;
  if (protocol > max) return `Protocol version '${protocol}' too high. ${range}`;
  return undefined;
}
