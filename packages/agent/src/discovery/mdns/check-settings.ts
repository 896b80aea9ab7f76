import { badStart, badValue, type Problems } from '../../config/config-error.js';
import type { DiscoverySettings } from '../settings.js';
import { DiscoveryError, serviceName } from './service.js';

export function* discoveryProblems(settings: DiscoverySettings): Problems {
  const { discover: cluster } = settings;
  if (settings['mdns.interface'] && !cluster) {
    const reason = 'mDNS interface specified without enabling mDNS discovery';
    yield badValue(['mdns.interface'], reason);
  }
  // Serf checks this only when an interface is given. Without one, it logs an error on every poll.
  if (cluster && settings['mdns.disable_ipv4'] && settings['mdns.disable_ipv6']) {
    const reason = 'Invalid mDNS configuration: both IPv4 and IPv6 are disabled';
    yield badValue(['mdns.disable_ipv6'], reason);
  }
  try {
    if (cluster) serviceName(cluster);
  } catch (error) {
    if (!(error instanceof DiscoveryError)) throw error;
    yield badStart(['discover'], error.message);
  }
}
