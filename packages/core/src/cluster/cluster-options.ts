import { hostname } from 'node:os';
import { AddressError } from '../common/host-port.js';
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

/** The options of a node. The defaults suit a node in a local network. */
export interface NodeOptions {
  /** This node's name, unique in the cluster. Default: the host name. */
  readonly node?: string;
  /**
   * The address to listen on, TCP and UDP: `host:port`, `host` or `:port`. With port 0 the system chooses a port. Default:
   * `0.0.0.0:7946`, which is every address.
   */
  readonly bind?: string;
  /** The address at which other members reach this node, if it is not the bound one: `host:port` or `host`. */
  readonly advertise?: string;
  /** Members to join at the start, as in `join`. When none of them answers, the start fails. */
  readonly join?: readonly string[];
  /**
   * Addresses that this node contacts again, like those of `join`, whenever no member is found there. It resolves their names
   * anew each time, with growing pauses. Unlike with `join`, the start succeeds when none of them answers.
   */
  readonly seeds?: readonly string[];
  /** This node's tags; at most 512 bytes when encoded. */
  readonly tags?: Tags;
  /** A key of 16, 24 or 32 bytes in base64. The node then encrypts all messages, and drops unencrypted ones. */
  readonly encryptionKey?: string;
  /** A file with a JSON array of such keys, the primary key first; instead of `encryptionKey`. */
  readonly keyringFile?: string;
  /** The timing: for a local network (`lan`), a wide one (`wan`), or a single machine (`local`). Default: `lan`. */
  readonly profile?: ProfileName;
  /** Serf's protocol version, 2 to 5. Default: 5. */
  readonly protocol?: number;
  /** Whether to compress sent messages. Received messages may always be compressed. Default: true. */
  readonly compression?: boolean;
  /** Separates clusters in one network: members with another label are ignored. Default: empty, as in Serf. */
  readonly label?: string;
  /**
   * The networks (`10.0.0.0/8`) or single addresses that members may have, and that packets and streams may come from.
   * Default: all.
   */
  readonly allowedNetworks?: readonly string[];
  /**
   * A file that keeps the members and the Lamport times. After a restart the node joins the same members again, and receives no
   * event twice. Snapshots written by Serf work, too.
   */
  readonly snapshotFile?: string;
  /** Whether a node that has left joins the members of its snapshot again. Default: false. */
  readonly rejoinAfterLeave?: boolean;
  /**
   * Binds the ports, but exchanges nothing with other nodes until `goOnline`, so that they never see this node without tags that are not
   * known yet. Incoming connections and calls of `join` wait. It excludes the option `join`. Default: false.
   */
  readonly startOffline?: boolean;
  /** Gets the log, also that of a start that fails: `console`, or a logger of pino or winston. Where Serf logs the same, the text is Serf's. */
  readonly logger?: Logger;
  /** Aborts the start, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /** Whether the engine runs in its own thread, which a busy application cannot block. Default: true. */
  readonly thread?: boolean;
  /** Single values that replace those of the profile. */
  readonly swim?: Partial<SwimProfile>;
  /** Single values that replace Serf's defaults. */
  readonly serf?: Partial<Omit<SerfOptions, 'swim' | 'tags' | 'protocol' | 'seeds'>>;
}

/** Tags, protocol and seeds are options of their own. */
const { tags: _tags, protocol: _protocol, seeds: _seeds, ...serfSettings } = serfDefaults;

/** Checks the type of each option of `Cluster.start`. `resolveOptions` checks the values. */
const checks: {
  readonly [Key in keyof NodeOptions | 'onEvent']-?: (value: unknown, key: string) => unknown;
} = {
  node: textOf,
  bind: textOf,
  advertise: textOf,
  join: textsOf,
  seeds: textsOf,
  tags: tagsOf,
  encryptionKey: textOf,
  keyringFile: textOf,
  profile: textOf,
  protocol: protocolOf,
  compression: booleanOf,
  label: textOf,
  allowedNetworks: textsOf,
  snapshotFile: textOf,
  rejoinAfterLeave: booleanOf,
  startOffline: booleanOf,
  onEvent: functionOf,
  logger: loggerOf,
  signal: signalOf,
  thread: booleanOf,
  swim: (value) => refuseUnknown(value, profiles.lan, 'swim', 'swim.'),
  serf: (value) => refuseUnknown(value, serfSettings, 'serf', 'serf.'),
};

const labelLimitBytes = 255;

/** Checks all options and fills in the defaults. Rejects with a ClusterError that names the option. */
export async function resolveOptions(options: NodeOptions): Promise<EngineOptions> {
  refuseUnknown(options, checks, 'options');
  for (const [key, value] of Object.entries(options)) {
    if (value !== undefined) checks[key as keyof NodeOptions](value, key);
  }
  const { join = [], seeds = [], tags = {}, protocol = serfDefaults.protocol } = options;
  if (options.startOffline && join.length > 0)
    throw badArgument('join cannot be combined with startOffline: call join after goOnline');
  const profile = profileOf(options);
  const swim = withoutUndefined(options.swim ?? {});
  const serf = withoutUndefined(options.serf ?? {});
  const settings = { ...serfDefaults, ...serf, swim: { ...profiles[profile], ...swim } };
  const problem = optionsProblem({ ...settings, tags, protocol });
  if (problem !== undefined) throw badArgument(problem);
  return {
    node: nodeName(options),
    bind: await address(options.bind ?? '0.0.0.0', 'bind'),
    advertise:
      options.advertise === undefined ? undefined : await address(options.advertise, 'advertise'),
    tags: { ...tags },
    protocol,
    profile,
    swim,
    serf,
    keys: await keysOf(options),
    keyringFile: options.keyringFile,
    compression: options.compression ?? true,
    label: labelOf(options),
    allowedNetworks: networksIn(options),
    seeds: [...new Set([...join, ...seeds])],
    snapshotFile: options.snapshotFile,
    rejoinAfterLeave: options.rejoinAfterLeave ?? false,
    startOffline: options.startOffline ?? false,
  };
}

function protocolOf(value: unknown): void {
  if (Number.isInteger(value)) return;
  throw badArgument(`protocol must be a whole number, got ${String(value)}`);
}

function functionOf(value: unknown, key: string): void {
  if (typeof value !== 'function') throw badArgument(`${key} must be a function`);
}

function loggerOf(value: unknown): void {
  for (const method of ['debug', 'info', 'warn', 'error'] satisfies (keyof Logger)[]) {
    const found: unknown = (value as Partial<Logger> | null)?.[method];
    if (typeof found !== 'function') throw badArgument(`logger must have a function ${method}`);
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

/** An option that is `undefined` has its default. */
function withoutUndefined<T extends object>(options: T): T {
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  return Object.fromEntries(given) as T;
}

async function keysOf({ encryptionKey, keyringFile }: NodeOptions): Promise<readonly Uint8Array[]> {
  if (keyringFile === undefined) return encryptionKey === undefined ? [] : [key(encryptionKey)];
  if (encryptionKey !== undefined) {
    const message = 'Encryption key not allowed while using a keyring';
    const remedy = 'the keyring file contains the keys: leave out the other one';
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
  throw badArgument(`label must have at most ${labelLimitBytes} bytes, got ${bytes}`);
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
