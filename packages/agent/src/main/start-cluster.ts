import { Cluster, ClusterError, type ClusterOptions } from '@tserf/core';
import {
  errorText,
  type FollowAddressOption,
  joinHostPort,
  type LostEventsOption,
  type OwnDiscoveryOption,
} from '@tserf/core/internal';
import { hasClosedDefaults } from '../auth/closed-defaults.js';
import { isProviderAddress } from '../node/provider-address.js';
import { portRemedy } from '../system/port-holder.js';
import { AgentStartError } from '../system/start-error.js';
import type { AgentConfig } from './config/agent-config.js';

/**
 * Starts the cluster node with an agent's settings.
 *
 * @throws {AgentStartError} With Serf's wording.
 */
export async function startCluster(
  config: AgentConfig,
  options: Pick<ClusterOptions, 'onEvent' | 'logger' | 'startOffline'> &
    FollowAddressOption &
    LostEventsOption &
    OwnDiscoveryOption,
): Promise<Cluster> {
  try {
    return await Cluster.start({
      ...options,
      node: config.node,
      bind: joinHostPort(config.bind.host, config.bind.port),
      tags: config.tags,
      crashWatch: config.crashWatch,
      protocol: config.protocol,
      profile: config.profile,
      compression: config.compression,
      label: config.cluster,
      ...(config.advertise && {
        advertise: joinHostPort(config.advertise.host, config.advertise.port),
      }),
      ...(config.encryptionKey && { encryptionKey: config.encryptionKey }),
      ...(config.keyringFile && { keyringFile: config.keyringFile }),
      // `startAgent` has applied the agent's own rule, which exempts Serf's configurations.
      trustedNetwork: true,
      ...(config.snapshotPath && { snapshotFile: config.snapshotPath }),
      rejoinAfterLeave: config.rejoinAfterLeave,
      serf: {
        // Provider addresses are polled by the agent's search service instead.
        seeds: [...config.startJoin, ...config.retryJoin].filter(
          (text) => !isProviderAddress(text),
        ),
        // Apply the replay setting to seeds too, because the engine may reach a seed before the
        // next `retry_join` attempt does.
        replaySeeds: config.replayOnJoin,
        broadcastTimeoutMs: config.broadcastTimeoutMs,
        reconnectIntervalMs: config.reconnectIntervalMs,
        // A short reconnect interval, as used in tests, also speeds up healing and reaping.
        ...(config.reconnectIntervalMs > 0 && {
          healIntervalMs: Math.min(30_000, config.reconnectIntervalMs),
          reapIntervalMs: Math.min(15_000, config.reconnectIntervalMs),
        }),
        reconnectTimeoutMs: config.reconnectTimeoutMs,
        tombstoneTimeoutMs: config.tombstoneTimeoutMs,
        disableCoordinates: config.disableCoordinates,
        userEventSizeLimit: config.userEventSizeLimit,
        querySizeLimit: config.querySizeLimit,
        queryResponseSizeLimit: config.queryResponseSizeLimit,
        queryResponseStreamLimit: config.queryResponseStreamLimit,
        disableNameResolution: config.disableNameResolution,
        hasAgent: true,
        disableKeyWarning: !hasClosedDefaults(config),
      },
    });
  } catch (cause) {
    if (!(cause instanceof ClusterError)) throw cause;
    // Serf reads the keys before it creates its gossip layer, so keyring errors have a different
    // prefix.
    const [code, failed] =
      cause.code === 'BAD_KEYRING_FILE'
        ? (['SETUP_FAILED', 'Failed to setup the Serf agent'] as const)
        : (['GOSSIP_FAILED', 'Failed to start the Serf agent: Error creating Serf'] as const);
    if (cause.code !== 'ADDRESS_IN_USE')
      throw new AgentStartError(code, `${failed}: ${cause.message}`, { cause });
    // This error's message is advice for programmers. Its own cause has Serf's wording.
    const remedy = await portRemedy(config.bind, '-bind', ['tcp', 'udp']);
    throw new AgentStartError(code, `${failed}: ${errorText(cause.cause)}`, { cause, remedy });
  }
}
