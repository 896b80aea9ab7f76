import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { isIPv4, type Socket } from 'node:net';
import { errorText, joinHostPort } from '@tserf/core/internal';
import { HttpError, toHttpError } from './http-error.js';
import { parserOptions } from './http1.js';
import type { ProxyServer } from './proxy-settings.js';
import { addressesOf, connectTcp } from './tcp.js';
import { basicAuthorization, type Endpoint } from './urls.js';

/** Whether the proxy takes HTTP requests. It forwards those for `http://` without a tunnel. */
export function speaksHttp({ scheme }: ProxyServer): boolean {
  return scheme === 'http' || scheme === 'https';
}

export function proxyHeaders({ login }: ProxyServer): Record<string, string> {
  return login === undefined ? {} : { 'proxy-authorization': basicAuthorization(login) };
}

export async function connectToProxy(proxy: ProxyServer, signal?: AbortSignal): Promise<Socket> {
  try {
    const socket = await connectTcp(proxy, { signal });
    if (proxy.scheme !== 'https') return socket;
    const { startTls } = await import('./tls.js');
    return await startTls(socket, proxy.host, { protocols: ['http/1.1'], signal });
  } catch (error) {
    throw proxyError(proxy, error);
  }
}

/** Connects to `target` through the proxy. */
export async function openTunnel(
  proxy: ProxyServer,
  target: Endpoint,
  userAgent: string,
  signal?: AbortSignal,
): Promise<Socket> {
  const socket = await connectToProxy(proxy, signal);
  const abort = () => socket.destroy();
  signal?.addEventListener('abort', abort);
  try {
    signal?.throwIfAborted();
    if (speaksHttp(proxy)) await requestConnect(socket, proxy, target, userAgent);
    else await requestSocks(socket, proxy, target, signal);
    return socket;
  } catch (error) {
    socket.destroy();
    throw proxyError(proxy, error);
  } finally {
    signal?.removeEventListener('abort', abort);
  }
}

async function requestConnect(
  socket: Socket,
  proxy: ProxyServer,
  target: Endpoint,
  userAgent: string,
): Promise<void> {
  const authority = joinHostPort(target.host, target.port);
  const connect = request({
    ...parserOptions,
    createConnection: () => socket,
    method: 'CONNECT',
    path: authority,
    headers: {
      Host: authority,
      'User-Agent': userAgent,
      Connection: 'keep-alive',
      ...proxyHeaders(proxy),
    },
  });
  const [{ statusCode = 0 }] = (await once(connect.end(), 'connect')) as [IncomingMessage];
  if (statusCode === 407) throw new Error('status 407 (the login is missing or wrong)');
  if (statusCode < 200 || statusCode > 299) throw new Error(`status ${statusCode}`);
}

async function requestSocks(
  socket: Socket,
  { scheme, host, port, login }: ProxyServer,
  target: Endpoint,
  signal?: AbortSignal,
): Promise<void> {
  const { SocksClient } = (await import('socks')).default;
  const type = scheme.startsWith('socks4') ? 4 : 5;
  const resolvesNames = scheme === 'socks4a' || scheme === 'socks5h';
  const hosts = resolvesNames ? [target.host] : await addressesOf(target.host, signal);
  // SOCKS 4 has no IPv6, and a proxy may lack it even if this machine has it.
  const destination = { host: hosts.find(isIPv4) ?? hosts[0] ?? target.host, port: target.port };
  try {
    await SocksClient.createConnection({
      command: 'connect',
      existing_socket: socket,
      proxy: { host, port, type, ...(login && { userId: login.user, password: login.password }) },
      destination,
    });
  } catch (error) {
    // The library's error holds its options, including the password.
    throw new Error(errorText(error));
  }
}

function proxyError({ host, port }: ProxyServer, error: unknown): HttpError {
  return new HttpError('PROXY', `proxy ${joinHostPort(host, port)}: ${toHttpError(error).message}`);
}
