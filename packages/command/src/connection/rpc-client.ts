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

/** Records that an agent pushes. Read them with `for await`; `stop` ends them. */
export interface RecordSource<T> extends AsyncIterable<T> {
  stop(): Promise<void>;
}

/** The part of the client that commands use. Tests replace it. */
export interface RpcClient
  extends Omit<Client, 'monitor' | 'events' | 'query' | typeof Symbol.asyncDispose> {
  monitor(logLevel: string): Promise<RecordSource<string>>;
  events(): Promise<RecordSource<EventRecord>>;
  query(...args: Parameters<Client['query']>): Promise<RecordSource<QueryUpdate>>;
}

export interface RpcTarget {
  /** `HOST:PORT` of the agent's RPC, the path of its socket, or `ssh://USER@HOST`. Undefined: the agent of this machine. */
  readonly address: string | undefined;
  /** Empty for an agent without a token. */
  readonly authKey: string;
  /** Timeout of the connection, handshake and authentication included; 0 is none. */
  readonly timeoutMs: number;
  /** Timeout of each reply; 0 is none. */
  readonly replyTimeoutMs: number;
  /** Nobody can answer a prompt of ssh or wants to see its messages, as in shell completion. */
  readonly isUnattended?: boolean;
}

export type Connect = (target: RpcTarget) => Promise<RpcClient>;

export const defaultPort = 7373;

/** Connects directly or through SSH. Only commands that talk to an agent load the client. */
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
    // A login may wait for a person, so the default timeout does not apply to it.
    timeoutMs: target.isUnattended ? timeoutMs : replyTimeoutMs,
    isUnattended: target.isUnattended,
  });
  return explainFailure({ address: undefined, timeoutMs }, () =>
    Client.connect({ ...options, stream }),
  );
};

/** Opens a raw stream to an agent, for `tserf relay`. Fails like `connectToAgent`. */
export async function openAgentStream(target: RpcTarget): Promise<Duplex> {
  const { Client } = await import('@tserf/client');
  return explainFailure(target, (address) => Client.openStream({ address }));
}

/** Validates the address and calls `connect` with it. Errors get Serf's words, and a remedy for people. */
async function explainFailure<T>(
  target: Pick<RpcTarget, 'address' | 'timeoutMs'>,
  connect: (address: string | undefined) => Promise<T>,
): Promise<T> {
  const { address = `127.0.0.1:${defaultPort}`, timeoutMs } = target;
  const { isSocketPath, RpcError } = await import('@tserf/client');
  let host = '';
  let port = 0;
  try {
    if (address === '') throw new AddressError('missing address');
    let checked = address;
    if (!isSocketPath(address)) {
      const given = splitHostPort(address);
      host = given.host;
      port = parsePort(given.port);
      // In Go, an empty host is this machine.
      checked = joinHostPort(host || '127.0.0.1', port);
    }
    return await connect(target.address === undefined ? undefined : checked);
  } catch (error) {
    if (error instanceof AddressError) {
      const example = suggestHostPort(address, defaultPort) ?? `127.0.0.1:${defaultPort}`;
      throw withRemedy(
        new RpcError('CONNECT_FAILED', `dial tcp: ${error.message}`),
        `Write the address like this: -rpc-addr=${example}`,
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
            "The agent must run, and you must be root, the agent's user, or in its group.",
          );
        throw withRemedy(
          new RpcError('CONNECT_FAILED', `dial tcp${dialText(error.cause, { host, port })}`),
          'Start an agent with "tserf agent", or give its address with -rpc-addr or $TSERF_RPC_ADDR.',
        );
      // The system of a suspended agent still accepts connections.
      case 'TIMEOUT':
        throw new RpcError(
          'TIMEOUT',
          `the agent does not answer (no reply for ${timeoutMs / 1_000} s)`,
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
    ? 'Give a token with -rpc-auth or TSERF_RPC_AUTH. The user that runs the agent needs none, unless rpc_auth is set.'
    : 'Give a token with -rpc-auth or $TSERF_RPC_AUTH. On a server, root and the group tserf need none, if they leave out -rpc-addr.';

/** Why the connection failed, in Go's words (protocol/command-line §1.4). */
function dialText(thrown: unknown, target: { readonly host: string; readonly port: number }) {
  // A name with several addresses fails with one error for each. Go reports the first.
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
