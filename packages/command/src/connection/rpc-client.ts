import type { Duplex } from 'node:stream';
import type { Client, EventRecord, QueryUpdate } from '@tserf/client';
import {
  AddressError,
  joinHostPort,
  parsePort,
  splitHostPort,
  suggestHostPort,
  systemErrorText,
  withRemedy,
} from '@tserf/core/internal';
import { isSshAddress } from '../ssh/address.js';

/** A stream of records from an agent. Read it with `for await`, and end it with `stop`. */
export interface RecordSource<T> extends AsyncIterable<T> {
  stop(): Promise<void>;
}

/** The subset of `Client` that commands use. Tests substitute a fake. */
export interface RpcClient
  extends Omit<Client, 'monitor' | 'events' | 'query' | typeof Symbol.asyncDispose> {
  monitor(logLevel: string): Promise<RecordSource<string>>;
  events(): Promise<RecordSource<EventRecord>>;
  query(...args: Parameters<Client['query']>): Promise<RecordSource<QueryUpdate>>;
}

/** Settings for connecting to an agent. */
export interface RpcTarget {
  /**
   * The agent's RPC address: `HOST:PORT`, a socket path, or `ssh://USER@HOST`. Defaults to the
   * local agent.
   */
  readonly address: string | undefined;
  /** The RPC token. Empty for none. */
  readonly authKey: string;
  /** Timeout for connecting, including the handshake and authentication. 0 disables it. */
  readonly timeoutMs: number;
  /** Timeout for each reply. 0 disables it. */
  readonly replyTimeoutMs: number;
  /** Suppresses ssh's prompts and messages, for example during shell completion. */
  readonly isUnattended?: boolean;
  /** Whether there are other servers to try, so that it matters if an `ssh://` server is down. */
  readonly hasFallback?: boolean;
}

/** A function that connects to an agent, such as {@link connectToAgent}. */
export type Connect = (target: RpcTarget) => Promise<RpcClient>;

/** The default port of an agent's RPC listener. */
export const defaultPort = 7373;

/**
 * Connects to an agent, directly or through SSH. The client is loaded lazily, so commands that
 * don't connect start faster.
 */
export const connectToAgent: Connect = async (target) => {
  const { address, authKey, timeoutMs, replyTimeoutMs } = target;
  const { Client } = await import('@tserf/client');
  const options = {
    authKey,
    connectTimeoutMs: timeoutMs === 0 ? Number.POSITIVE_INFINITY : timeoutMs,
    ...(replyTimeoutMs === 0 ? {} : { replyTimeoutMs }),
  };
  if (!isSshAddress(address))
    return explainFailure(target, (checked) => Client.connect({ ...options, address: checked }));
  const { openRelay } = await import('../ssh/open-relay.js');
  const stream = await openRelay(address, 'rpc', {
    // The login may prompt the user, so the default timeout does not apply.
    timeoutMs: target.isUnattended ? timeoutMs : replyTimeoutMs,
    isUnattended: target.isUnattended,
    hasFallback: target.hasFallback,
  });
  return explainFailure({ address: undefined, timeoutMs }, () =>
    Client.connect({ ...options, stream }),
  );
};

/**
 * Opens a raw stream to an agent, for `tserf relay`. Throws the same errors as `connectToAgent`.
 */
export async function openAgentStream(target: RpcTarget): Promise<Duplex> {
  const { Client } = await import('@tserf/client');
  return explainFailure(target, (address) => Client.openStream({ address }));
}

/**
 * Validates the address and calls `connect` with it. Rewrites errors to match Serf's, and attaches
 * a remedy.
 */
async function explainFailure<T>(
  target: Pick<RpcTarget, 'address' | 'timeoutMs'>,
  connect: (address: string | undefined) => Promise<T>,
): Promise<T> {
  const { address = `127.0.0.1:${defaultPort}`, timeoutMs } = target;
  const { RpcError } = await import('@tserf/client');
  const { isSocketPath } = await import('@tserf/client/protocol');
  let host = '';
  let port = 0;
  try {
    if (address === '') throw new AddressError('missing address');
    let checked = address;
    if (!isSocketPath(address)) {
      const given = splitHostPort(address);
      host = given.host;
      port = parsePort(given.port);
      // In Go, an empty host means localhost.
      checked = joinHostPort(host || '127.0.0.1', port);
    }
    return await connect(target.address === undefined ? undefined : checked);
  } catch (error) {
    if (error instanceof AddressError) {
      const example = suggestHostPort(address, defaultPort) ?? `127.0.0.1:${defaultPort}`;
      throw withRemedy(
        new RpcError('CONNECT_FAILED', `dial tcp: ${error.message}`),
        `Specify the address like this: -rpc-addr=${example}`,
      );
    }
    if (!(error instanceof RpcError)) throw error;
    switch (error.code) {
      case 'CONNECT_FAILED':
        if (error.cause === undefined)
          throw withRemedy(error, `See "systemctl status tserf", or use -rpc-addr=${address}.`);
        if (isSocketPath(address))
          throw withRemedy(
            new RpcError('CONNECT_FAILED', `dial unix ${address}: ${systemErrorText(error.cause)}`),
            "Check that the agent is running, and that you are root, the agent's user, or a member of its group.",
          );
        throw withRemedy(
          new RpcError('CONNECT_FAILED', `dial tcp${dialText(error.cause, { host, port })}`),
          'Start an agent with "tserf agent", or specify its address with -rpc-addr or $TSERF_RPC_ADDR.',
        );
      // The kernel still accepts connections for a suspended agent.
      case 'TIMEOUT':
        throw new RpcError(
          'TIMEOUT',
          `the agent is not responding (no reply for ${timeoutMs / 1_000} s)`,
        );
      case 'REFUSED':
        throw withRemedy(error, tokenRemedy);
      default:
        throw withRemedy(
          error,
          `${address} is not the RPC address of an agent. The default port for RPC is ${defaultPort}; 7946 is for gossip.`,
        );
    }
  }
}

export const tokenRemedy =
  process.platform === 'win32'
    ? 'Provide a token with -rpc-auth or TSERF_RPC_AUTH. The user that runs the agent does not need one, unless rpc_auth is set.'
    : 'Provide a token with -rpc-auth or $TSERF_RPC_AUTH. On a server, root and members of the tserf group do not need one if they omit -rpc-addr.';

/** Describes a connection failure the way Go does (protocol/command-line §1.4). */
function dialText(thrown: unknown, target: { readonly host: string; readonly port: number }) {
  // If a name resolves to several addresses, there is one error for each. Go reports the first.
  const error = thrown instanceof AggregateError ? thrown.errors[0] : thrown;
  const { code, syscall, address } = error as NodeJS.ErrnoException & { address?: string };
  if (syscall === 'getaddrinfo') {
    const isUnknown = code === 'ENOTFOUND';
    const why = isUnknown ? 'no such host' : 'Temporary failure in name resolution';
    return `: lookup ${target.host}: ${why}`;
  }
  const host = target.host === '' ? '' : (address ?? target.host);
  const why = code === 'TIMEOUT' ? 'i/o timeout' : `${syscall}: ${systemErrorText(error)}`;
  return ` ${joinHostPort(host, target.port)}: ${why}`;
}
