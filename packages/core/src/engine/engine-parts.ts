import { AddressError } from '../common/host-port.js';
import { withRemedy } from '../common/remedy.js';
import { type AdvertiseChoice, AdvertiseError, chooseAdvertise } from '../net/advertise.js';
import { containerAddresses } from '../net/container-addresses.js';
import { defaultInterface, networkAddresses } from '../net/interfaces.js';
import { BindError, Transport } from '../net/transport.js';
import { type SerfOptions, serfDefaults } from '../serf/options.js';
import { profiles } from '../swim/options.js';
import { keyRemedy } from '../wire/key-text.js';
import { Keyring, KeyringError } from '../wire/keyring.js';
import { type PacketSeal, packetOverheadBytes } from '../wire/packet.js';
import { serfVersions } from '../wire/versions.js';
import type { NetworkView } from './address-watch.js';
import { Snapshot } from './files/snapshot.js';
import { SnapshotError } from './files/snapshot-file.js';
import type { EngineOptions } from './protocol.js';

/** The engine failed to start and has released its ports. The message matches Serf's. */
export class EngineStartError extends Error {
  override readonly name = 'EngineStartError';
  readonly code: EngineStartErrorCode;

  constructor(code: EngineStartErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

export type EngineStartErrorCode =
  /** An option has the wrong type or an invalid value. The message names it. */
  | 'BAD_OPTION'
  /** The gossip port is already in use. The message says by whom, and what to write instead. */
  | 'ADDRESS_IN_USE'
  /** The gossip address cannot be bound. Choose another `bind` address. */
  | 'BIND_FAILED'
  /** The machine has no private address to advertise. Set `advertise`, or `bind` to one address. */
  | 'NO_ADDRESS'
  /** A key is not the base64 encoding of 16, 24 or 32 bytes. `tserf keygen` generates one. */
  | 'BAD_KEY'
  /** The snapshot cannot be opened. Check its directory and owner. */
  | 'BAD_SNAPSHOT';

/** Serf's packet size, so that tserf passes on what Serf does (protocol/wire §4.3). */
const packetBudgetBytes = 1_400;

/**
 * Large enough for the alive messages of a big cluster. On overflow, the most-transmitted messages
 * are dropped and counted.
 */
const broadcastQueueLimit = 16_384;

/** Limits how many members a malicious peer can add. */
const memberLimit = 65_536;

/** Everything that an engine is constructed from. */
export interface EngineParts {
  readonly options: EngineOptions;
  readonly serf: SerfOptions;
  readonly seal: PacketSeal;
  /** Bound, but not listening yet. */
  readonly transport: Transport;
  /** The network from which `choice` was made. */
  readonly network: NetworkView;
  readonly choice: AdvertiseChoice;
  readonly snapshot: Snapshot | undefined;
}

/**
 * Binds the sockets, chooses the advertise address and resolves all options. On failure, it
 * releases the ports and rejects with an EngineStartError.
 */
export async function prepare(options: EngineOptions): Promise<EngineParts> {
  const seal = sealFor(options);
  const transport = await bind(options);
  try {
    const addresses = networkAddresses();
    const network = { addresses, defaultInterface: await defaultInterface(addresses) };
    const choice = await chooseAddress(options, transport.port, network);
    const serf = serfOptions(options, seal, choice);
    // Open the snapshot last, so that a second agent started by accident fails before it can modify
    // the first agent's file.
    const snapshot = await openSnapshot(options);
    return { options, serf, seal, transport, network, choice, snapshot };
  } catch (error) {
    await transport.close();
    throw error;
  }
}

/** Whether the configuration leaves the choice of the advertised address to the engine. */
export function picksAddress({ bind, advertise }: EngineOptions): boolean {
  return advertise === undefined && bind.host === '0.0.0.0';
}

function sealFor({ keys, compression, label }: EngineOptions): PacketSeal {
  try {
    const keyring = keys.length === 0 ? undefined : new Keyring(keys, keys[0]);
    return { compression, keyring, label, verifyIncoming: true, verifyOutgoing: true };
  } catch (cause) {
    if (!(cause instanceof KeyringError)) throw cause;
    throw withRemedy(new EngineStartError('BAD_KEY', createFailed(cause), { cause }), keyRemedy);
  }
}

async function bind(options: EngineOptions): Promise<Transport> {
  try {
    return await Transport.bind(options.bind);
  } catch (cause) {
    if (!(cause instanceof BindError)) throw cause;
    const code = cause.code === 'EADDRINUSE' ? 'ADDRESS_IN_USE' : 'BIND_FAILED';
    throw new EngineStartError(code, createFailed(cause), { cause });
  }
}

async function chooseAddress(
  options: EngineOptions,
  boundPort: number,
  network: NetworkView,
): Promise<AdvertiseChoice> {
  const { bind, advertise } = options;
  try {
    return chooseAdvertise({
      bind,
      boundPort,
      advertise,
      ...network,
      containerAddresses: picksAddress(options) ? await containerAddresses() : [],
    });
  } catch (cause) {
    if (!(cause instanceof AdvertiseError || cause instanceof AddressError)) throw cause;
    throw new EngineStartError('NO_ADDRESS', createFailed(cause), { cause });
  }
}

async function openSnapshot(options: EngineOptions): Promise<Snapshot | undefined> {
  const { node: self, snapshotFile: path, rejoinAfterLeave } = options;
  if (path === undefined) return undefined;
  try {
    return await Snapshot.open({ path, self, rejoinAfterLeave });
  } catch (cause) {
    if (!(cause instanceof SnapshotError)) throw cause;
    const message = `Failed to setup snapshot: ${cause.message}`;
    throw new EngineStartError('BAD_SNAPSHOT', message, { cause });
  }
}

function createFailed(cause: Error): string {
  return `Failed to create memberlist: ${cause.message}`;
}

function serfOptions(
  options: EngineOptions,
  seal: PacketSeal,
  { address, port }: AdvertiseChoice,
): SerfOptions {
  return {
    ...serfDefaults,
    ...options.serf,
    tags: options.tags,
    protocol: options.protocol,
    crashWatch: options.crashWatch,
    seeds: options.seeds,
    swim: {
      ...profiles[options.profile],
      ...options.swim,
      name: options.node,
      address,
      port,
      versions: serfVersions(options.protocol),
      packetBudgetBytes,
      packetOverheadBytes: packetOverheadBytes(seal),
      disableStreamProbes: false,
      broadcastQueueLimit,
      memberLimit,
      allowedNetworks: options.allowedNetworks,
    },
  };
}
