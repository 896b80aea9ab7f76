import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { AddressError } from '../common/host-port.js';
import { Resolver } from './resolver.js';

/** Docker and Podman create these files in each container. */
const containerMarkers = ['/.dockerenv', '/run/.containerenv'];

/**
 * The lookup timeout. The name should be in the container's hosts file, so a slower lookup must
 * have gone to DNS and isn't worth delaying startup for.
 */
const deadlineMs = 2_000;

/**
 * The addresses that the container engine has assigned to this container's host name. Empty outside
 * a container.
 */
export async function containerAddresses(): Promise<readonly string[]> {
  if (!containerMarkers.some((path) => existsSync(path))) return [];
  try {
    return await new Resolver(undefined, { deadlineMs }).addressesOf(hostname());
  } catch (error) {
    if (!(error instanceof AddressError)) throw error;
    return [];
  }
}
