import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import type { Socket } from 'node:net';
import { abortable, joinHostPort } from '@tserf/core/internal';
import { HttpError, toHttpError } from './http-error.js';
import { parserOptions } from './http1.js';
import type { ProxyServer } from './proxy-settings.js';
import { connectTcp } from './tcp.js';
import type { Endpoint } from './urls.js';

export async function connectToProxy(proxy: ProxyServer, signal?: AbortSignal): Promise<Socket> {
  try {
    if (proxy.scheme !== 'https') return await connectTcp(proxy, { signal });
    const { startTls, tlsOptions } = await import('./tls.js');
    const options = await tlsOptions(proxy.host);
    return await startTls(await connectTcp(proxy, { signal }), options, signal);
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
  try {
    await abortable(signal, () => requestConnect(socket, proxy, target, userAgent));
    return socket;
  } catch (error) {
    socket.destroy();
    throw proxyError(proxy, error);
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
      ...proxy.headers,
    },
  });
  const [{ statusCode = 0 }] = (await once(connect.end(), 'connect')) as [IncomingMessage];
  if (statusCode === 407) throw new Error('status 407 (proxy credentials are missing or invalid)');
  if (statusCode < 200 || statusCode > 299) throw new Error(`status ${statusCode}`);
}

function proxyError({ host, port }: ProxyServer, error: unknown): HttpError {
  return new HttpError('PROXY', `proxy ${joinHostPort(host, port)}: ${toHttpError(error).message}`);
}
