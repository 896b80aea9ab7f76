import { isIPv4, type Socket } from 'node:net';
import { errorText } from '@tserf/core/internal';
import { SocksClient } from 'socks';
import type { ProxyServer } from './proxy-settings.js';
import { addressesOf } from './tcp.js';
import type { Endpoint } from './urls.js';

/** Asks the SOCKS proxy at the other end of `socket` to connect it to `target`. */
export async function requestSocks(
  socket: Socket,
  { scheme, host, port, login }: ProxyServer,
  target: Endpoint,
  signal?: AbortSignal,
): Promise<void> {
  const type = scheme.startsWith('socks4') ? 4 : 5;
  const resolvesNames = scheme === 'socks4a' || scheme === 'socks5h';
  const hosts = resolvesNames ? [target.host] : await addressesOf(target.host, signal);
  // Prefer IPv4, because SOCKS 4 doesn't support IPv6, and a proxy may lack IPv6 connectivity even
  // if this machine has it.
  const destination = { host: hosts.find(isIPv4) ?? hosts[0] ?? target.host, port: target.port };
  try {
    await SocksClient.createConnection({
      command: 'connect',
      existing_socket: socket,
      proxy: {
        host,
        port,
        type,
        ...(login && { userId: String(login.user), password: String(login.password) }),
      },
      destination,
    });
  } catch (error) {
    // Keep only the message, because the library's error object includes its options, which contain
    // the password.
    throw new Error(errorText(error));
  }
}
