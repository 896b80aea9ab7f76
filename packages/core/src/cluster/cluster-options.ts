import { hostname } from 'node:os';
import { AddressError, isLoopback } from '../common/host-port.js';
import { withRemedy } from '../common/remedy.js';
import { KeyringFileError, readKeyringFile } from '../engine/files/keyring-file.js';
import type { EngineOptions } from '../engine/protocol.js';
import { type BindAddress, resolveBindAddress } from '../net/bind-address.js';
import type { Tags } from '../serf/member.js';
import { type SerfOptions, serfDefaults } from '../serf/options.js';
import { optionsProblem } from '../serf/options-problem.js';
import { type ProfileName, profiles, type SwimProfile } from '../swim/options.js';
import { decodeKeyText, KeyTextError, keyRemedy } from '../wire/key-text.js';
import { memberNameProblem } from '../wire/member-name.js';
import { Networks } from '../wire/networks.js';
import { badArgument, booleanOf, refuseUnknown, tagsOf, textOf, textsOf } from './arguments.js';
import { ClusterError } from './cluster-error.js';
import type { Logger } from './listeners.js';
import { followAddress } from './own-address.js';
import { testHook } from './test-hook.js';

/** Options for a node. The defaults are suitable for a LAN. */
export interface NodeOptions {
  /** This node's name, unique in the cluster. Default: the host name. */
  readonly node?: string;
  /**
   * The address to listen on for TCP and UDP: `host:port`, `host` or `:port`. Port 0 picks a free
   * port. Default: `0.0.0.0:7946` (all interfaces).
   */
  readonly bind?: string;
  /**
   * The address that other members use to reach this node, if it differs from `bind`: `host:port`
   * or `host`.
   */
  readonly advertise?: string;
  /**
   * The addresses of other members, as in `Cluster.join`. The list may include this node's own.
   * Startup waits until one has responded, or all have failed. If nobody responds, the node warns,
   * starts alone and keeps trying, so instances can start in any order. To fail instead, also call
   * `Cluster.join`.
   */
  readonly join?: readonly string[];
  /** This node's tags; at most 512 bytes when encoded. */
  readonly tags?: Tags;
  /**
   * A base64-encoded key of 16, 24 or 32 bytes. The node encrypts all messages and drops
   * unencrypted ones. A node that listens on more than loopback needs this, `keyringFile` or
   * `trustedNetwork`. An empty or `undefined` value counts as no key.
   */
  readonly encryptionKey?: string | undefined;
  /**
   * Path to a file with a JSON array of base64-encoded keys, primary key first. Cannot be combined
   * with `encryptionKey`.
   */
  readonly keyringFile?: string;
  /**
   * Lets the node listen on more than loopback without a key. Any machine that can reach its port
   * can then join, read all traffic and call its responders. Default: false.
   */
  readonly trustedNetwork?: boolean;
  /** The timing profile: `lan`, `wan`, or `local` for a single machine. Default: `lan`. */
  readonly profile?: ProfileName;
  /** Serf's protocol version, 2 to 5. Default: 5. */
  readonly protocol?: number;
  /**
   * Whether to compress outgoing messages. Compressed incoming messages are always accepted.
   * Default: true.
   */
  readonly compression?: boolean;
  /**
   * Separates clusters that share a network: members with a different label are ignored. Up to 255
   * bytes. Default: empty, as in Serf.
   */
  readonly label?: string;
  /**
   * Restricts member addresses and the sources of packets and streams to these CIDR ranges
   * (`10.0.0.0/8`) or single addresses. Default: no restriction.
   */
  readonly allowedNetworks?: readonly string[];
  /**
   * Path to a file that persists the known members and the Lamport clocks. After a restart, the
   * node rejoins those members and receives no event twice. Compatible with Serf's snapshots.
   */
  readonly snapshotFile?: string;
  /** Whether to rejoin the members in the snapshot even after a graceful leave. Default: false. */
  readonly rejoinAfterLeave?: boolean;
  /**
   * Binds the ports but doesn't communicate until `goOnline` is called, so that the node can set
   * its tags and register its responders before other members see it. Incoming connections and all
   * joins wait until then. Default: false.
   */
  readonly startOffline?: boolean;
  /**
   * Whether a few other members hold a connection to this node, and report it as failed within
   * about a second if its process dies. Otherwise that takes 5 to 10 seconds, as in Serf. Turn it
   * off if a quick restart without `close` should go unnoticed. Default: true.
   */
  readonly crashWatch?: boolean;
  /**
   * Once the event loop has been blocked for this long, the node sets the tag `unfit`, and other
   * members take over its keys until it has been running for 30 seconds. Synchronous work that takes
   * longer can therefore run on another member too. At least 100, or 0 to turn it off. It needs the
   * engine's own thread. Default: 5,000.
   */
  readonly maxBlockedMs?: number;
  /**
   * Receives log messages, including those of a failed startup. Pass `console`, or a pino or
   * winston logger. Messages match Serf's where Serf has an equivalent.
   */
  readonly logger?: Logger;
  /**
   * Whether requests are traced if the process has registered an OpenTelemetry SDK. Default: true.
   */
  readonly tracing?: boolean;
  /** Aborts startup. `Cluster.start` then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /**
   * Whether the engine runs in a worker thread, where a busy application cannot block it. Default:
   * true.
   */
  readonly thread?: boolean;
  /** Overrides individual settings of the timing profile. */
  readonly swim?: Partial<SwimProfile>;
  /** Overrides individual settings of `serfDefaults`. */
  readonly serf?: Partial<Omit<SerfOptions, 'swim' | 'tags' | 'protocol' | 'crashWatch'>>;
}

/** `tags`, `protocol` and `crashWatch` are top-level options. */
const { tags: _tags, protocol: _protocol, crashWatch: _crashWatch, ...serfSettings } = serfDefaults;

/** Checks the type of each option of `Cluster.start`. `resolveOptions` checks the values. */
const checks: {
  readonly [Key in keyof NodeOptions | 'onEvent']-?: (value: unknown, key: string) => unknown;
} = {
  node: textOf,
  bind: textOf,
  advertise: textOf,
  join: textsOf,
  tags: tagsOf,
  encryptionKey: textOf,
  keyringFile: textOf,
  trustedNetwork: booleanOf,
  profile: textOf,
  protocol: protocolOf,
  compression: booleanOf,
  label: textOf,
  allowedNetworks: textsOf,
  snapshotFile: textOf,
  rejoinAfterLeave: booleanOf,
  startOffline: booleanOf,
  crashWatch: booleanOf,
  maxBlockedMs: blockedLimitOf,
  onEvent: functionOf,
  logger: loggerOf,
  tracing: booleanOf,
  signal: signalOf,
  thread: booleanOf,
  swim: (value) => refuseUnknown(value, profiles.lan, 'swim', 'swim.'),
  serf: (value) => refuseUnknown(value, serfSettings, 'serf', 'serf.'),
};

const labelLimitBytes = 255;

export const defaultMaxBlockedMs = 5_000;

/**
 * Checks all options and fills in the defaults. Rejects with a ClusterError that names the option.
 */
export async function resolveOptions(options: NodeOptions): Promise<EngineOptions> {
  refuseUnknown(options, checks, 'options');
  for (const [key, value] of Object.entries(options)) {
    if (value !== undefined) checks[key as keyof NodeOptions](value, key);
  }
  const { join = [], tags = {}, protocol = serfDefaults.protocol } = options;
  const profile = profileOf(options);
  const swim = withoutUndefined(options.swim ?? {});
  const { seeds = [], ...serf } = withoutUndefined(options.serf ?? {});
  const settings = { ...serfDefaults, ...serf, swim: { ...profiles[profile], ...swim } };
  const problem = optionsProblem({ ...settings, tags, protocol });
  if (problem !== undefined) throw badArgument(problem);
  const resolved: EngineOptions = {
    node: nodeName(options),
    bind: await address(options.bind ?? '0.0.0.0', 'bind'),
    advertise:
      options.advertise === undefined ? undefined : await address(options.advertise, 'advertise'),
    followsAddress: followAddress in options,
    tags: { ...tags },
    protocol,
    crashWatch: options.crashWatch ?? serfDefaults.crashWatch,
    profile,
    swim,
    serf,
    keys: await keysOf(options),
    keyringFile: options.keyringFile,
    compression: options.compression ?? true,
    label: labelOf(options),
    allowedNetworks: networksIn(options),
    seeds: [...new Set([...join, ...textsOf(seeds, 'serf.seeds')])],
    snapshotFile: options.snapshotFile,
    rejoinAfterLeave: options.rejoinAfterLeave ?? false,
    startOffline: options.startOffline ?? false,
    // Under the test kit, the engine has no thread from which to watch this one.
    maxBlockedMs: testHook in options ? 0 : maxBlockedMsOf(options),
  };
  if (!options.trustedNetwork) refuseOpenCluster(resolved);
  return resolved;
}

function refuseOpenCluster({ keys, bind }: EngineOptions): void {
  if (keys.length > 0 || isLoopback(bind.host)) return;
  const problem = `encryptionKey is missing or empty, so any machine that can reach this one could join at ${bind.host || '0.0.0.0'}`;
  const remedy =
    'give all members the same key, such as one from "openssl rand -base64 32"; or set bind: \'127.0.0.1\'; or, if you trust every machine on the network, set trustedNetwork: true';
  throw new ClusterError('NO_KEY', `${problem} (${remedy})`);
}

function protocolOf(value: unknown): void {
  if (Number.isInteger(value)) return;
  throw badArgument(`protocol must be a whole number, got ${String(value)}`);
}

function blockedLimitOf(value: unknown, key: string): void {
  if (value === 0 || (Number.isInteger(value) && (value as number) >= 100)) return;
  throw badArgument(`${key} must be a whole number, 100 or more, or 0 to turn it off`);
}

function maxBlockedMsOf({ maxBlockedMs, thread = true }: NodeOptions): number {
  if (thread) return maxBlockedMs ?? defaultMaxBlockedMs;
  if (!maxBlockedMs) return 0;
  throw badArgument(
    "maxBlockedMs needs the engine's own thread, so it can't be combined with 'thread: false'",
  );
}

function functionOf(value: unknown, key: string): void {
  if (typeof value !== 'function') throw badArgument(`${key} must be a function`);
}

function loggerOf(value: unknown): void {
  for (const method of ['debug', 'info', 'warn', 'error'] satisfies (keyof Logger)[]) {
    const found: unknown = (value as Partial<Logger> | null)?.[method];
    if (typeof found !== 'function') throw badArgument(`logger.${method} must be a function`);
  }
}

function signalOf(value: unknown): void {
  if (!(value instanceof AbortSignal)) throw badArgument('signal must be an AbortSignal');
}

function nodeName({ node = hostname() }: NodeOptions): string {
  const problem = memberNameProblem(node);
  if (problem !== undefined) throw badArgument(`node: ${problem}`);
  return node;
}

async function address(text: string, what: 'bind' | 'advertise'): Promise<BindAddress> {
  try {
    return await resolveBindAddress(text, what);
  } catch (cause) {
    if (!(cause instanceof AddressError)) throw cause;
    throw badArgument(cause.message, cause);
  }
}

function profileOf({ profile = 'lan' }: NodeOptions): ProfileName {
  if (Object.hasOwn(profiles, profile)) return profile;
  throw badArgument(`Unknown profile: ${profile}`);
}

/** Drops `undefined` values so that they don't override the defaults. */
function withoutUndefined<T extends object>(options: T): T {
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  return Object.fromEntries(given) as T;
}

async function keysOf({ encryptionKey, keyringFile }: NodeOptions): Promise<readonly Uint8Array[]> {
  if (keyringFile === undefined) return encryptionKey ? [key(encryptionKey)] : [];
  if (encryptionKey) {
    const message = 'Encryption key not allowed while using a keyring';
    const remedy =
      'the keyring file already contains the keys, so remove the separate encryption key';
    throw withRemedy(new ClusterError('BAD_KEYRING_FILE', message), remedy);
  }
  try {
    return (await readKeyringFile(keyringFile)).keys;
  } catch (cause) {
    if (!(cause instanceof KeyringFileError)) throw cause;
    throw new ClusterError('BAD_KEYRING_FILE', cause.message, { cause });
  }
}

function key(text: string): Uint8Array {
  try {
    return decodeKeyText(text);
  } catch (cause) {
    if (!(cause instanceof KeyTextError)) throw cause;
    const message = `Invalid encryption key: ${cause.message}`;
    throw withRemedy(new ClusterError('BAD_KEY', message, { cause }), keyRemedy);
  }
}

function labelOf({ label = '' }: NodeOptions): string {
  const bytes = Buffer.byteLength(label);
  if (bytes <= labelLimitBytes) return label;
  throw badArgument(`label must be at most ${labelLimitBytes} bytes, got ${bytes}`);
}

function networksIn({ allowedNetworks = [] }: NodeOptions): readonly string[] {
  try {
    new Networks(allowedNetworks);
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    throw badArgument(`allowedNetworks: ${cause.message}`, cause);
  }
  return allowedNetworks;
}
