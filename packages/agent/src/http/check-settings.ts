import { isLoopback, parsePort, splitHostPort, textWithRemedy } from '@tserf/core/internal';
import type { AccessSettings } from '../auth/settings.js';
import { badValue, type Problems } from '../config/config-error.js';
import type { HttpSettings } from './settings.js';

const usualPort = 7_380;
const usualHealthPort = 7_381;

/**
 * Requires a token unless the address is loopback, because anyone who can reach the port could see
 * what the cluster runs.
 */
export function* httpProblems({
  http_addr: address,
  tokens,
  rpc_auth,
}: HttpSettings & AccessSettings): Problems {
  if (!address) return;
  try {
    const { host, port } = splitHostPort(address, usualPort);
    parsePort(port);
    if (tokens?.length || rpc_auth || isLoopback(host)) return;
  } catch (error) {
    yield badValue(['http_addr'], `'http_addr': ${textWithRemedy(error)}`);
    return;
  }
  const remedy = `create a token with "tserf token new" and add it to 'tokens', or listen on 127.0.0.1:${usualPort}`;
  yield badValue(['http_addr'], `HTTP at ${address} needs a token (${remedy})`);
}

export function* healthProblems({ health_addr: address }: HttpSettings): Problems {
  if (!address) return;
  try {
    parsePort(splitHostPort(address, usualHealthPort).port);
  } catch (error) {
    yield badValue(['health_addr'], `'health_addr': ${textWithRemedy(error)}`);
  }
}
