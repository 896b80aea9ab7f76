import { once } from 'node:events';
import { connect } from 'node:net';
import { errorCode, within } from '@tserf/core/internal';

/** A connection within one machine is accepted or refused at once. */
const connectLimitMs = 100;

/**
 * Whether a port accepts connections on loopback, but refuses them on another of this machine's
 * addresses. False if `host` belongs to another machine, such as a NAT gateway.
 */
export async function isLoopbackOnly(host: string, port: number): Promise<boolean> {
  const isRefused = async () => (await tryConnect(host, port)) === 'ECONNREFUSED';
  if (!(await isRefused())) return false;
  const results = await Promise.all(['127.0.0.1', '::1'].map((each) => tryConnect(each, port)));
  // Try again, because the service may have started to listen in the meantime.
  return results.includes('connected') && isRefused();
}

async function tryConnect(host: string, port: number): Promise<string | undefined> {
  // A peer chose the address. Binding to it ensures that no packet leaves this machine.
  const socket = connect({ host, port, localAddress: host });
  const outcome = once(socket, 'connect').then(() => 'connected', errorCode);
  return within(connectLimitMs, outcome, undefined).finally(() => socket.destroy());
}
