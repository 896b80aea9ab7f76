import { CommandError } from '../output/output.js';

/** `ssh://[USER@]HOST[:PORT][/SOCKET]`. Omitted parts come from the user's SSH configuration. */
export type SshAddress = `ssh://${string}`;

interface SshTarget {
  readonly host: string;
  /** The ssh arguments for the user, port and host. No options may follow them. */
  readonly destination: readonly string[];
  /** The path of the agent's socket on the server, if it is not the default. */
  readonly socket: string | undefined;
}

/**
 * The host and user can end up in a `ProxyCommand`, so neither may look like an option or contain
 * shell metacharacters.
 */
const pattern =
  /^ssh:\/\/(?:(?<user>\w[\w.@+-]*)@)?(?:(?<name>\w[\w.+-]*)|\[(?<ip>[\da-f:.]+(?:%[\w.-]+)?)\])(?::(?<port>\d{1,5}))?(?:\/|(?<socket>\/.+))?$/i;

/** Whether an RPC address starts with `ssh://`. */
export function isSshAddress(address: string | undefined): address is SshAddress {
  return address?.startsWith('ssh://') === true;
}

/**
 * Splits an address into its parts.
 *
 * @throws {CommandError} If the address is invalid. The message omits it, because it may contain a
 *   password.
 */
export function parseSshAddress(address: SshAddress): SshTarget {
  const { user, name, ip, port, socket } = pattern.exec(address)?.groups ?? {};
  const host = name ?? ip;
  if (host === undefined)
    throw new CommandError(
      'invalid SSH address: expected ssh://[USER@]HOST[:PORT][/SOCKET], such as ssh://ada@balancer or ssh://[2001:db8::5]:2222',
    );
  const destination = [...(user ? ['-l', user] : []), ...(port ? ['-p', port] : []), '--', host];
  return { host, destination, socket };
}
