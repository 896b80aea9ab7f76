import type { Endpoint, PushPullNode } from '@tserf/core/pure';
import type { Machine } from '../network/connections.js';
import type { World } from './world.js';

/** Dials all seeds, as an application's join does. If none answers, it tries again later. */
export function join(host: Machine, world: World): void {
  const { generation } = host;
  const { time, retryJoinMs } = world;
  const seeds = world.seedsFor(host);
  let open = seeds.length;
  let contacted = 0;
  const finished = (success: boolean): void => {
    open -= 1;
    if (success) contacted += 1;
    if (open > 0) return;
    soon(host, world, () => {
      if (contacted > 0) host.feed({ type: 'joinCompleted', contacted });
      else
        time.at(time.nowMs + retryJoinMs, () =>
          host.whenRunning(generation, () => join(host, world)),
        );
    });
  };
  for (const seed of seeds) world.streams.pushPull(host, seed, true, finished);
}

/**
 * Dials the members from before a restart one after another until one answers. After that, healing
 * takes over.
 */
export function rejoin(host: Machine, world: World, [to, ...others]: readonly Endpoint[]): void {
  if (to === undefined) return;
  world.streams.pushPull(host, to, true, (success) =>
    soon(host, world, () => {
      if (success) host.feed({ type: 'joinCompleted', contacted: 1 });
      else rejoin(host, world, others);
    }),
  );
}

/** Resolves a seed for the node's partition healing. */
export function lookUpSeed(host: Machine, world: World, address: string): void {
  soon(host, world, () => {
    host.feed({ type: 'seedFound', address, endpoints: [world.lookUp(address)] });
  });
}

/** Contacts a seed for the node's partition healing. */
export function contactSeed(host: Machine, world: World, to: Endpoint): void {
  world.streams.pushPull(host, to, true, (success) => {
    if (success) soon(host, world, () => host.feed({ type: 'seedReached' }));
  });
}

/** Runs `action` at the same virtual time, but after all outputs of the node's last input. */
export function soon(host: Machine, { time }: World, action: () => void): void {
  const { generation } = host;
  time.at(time.nowMs, () => host.whenRunning(generation, action));
}

/** Adds members as if the node had long known them, without gossiping about them. */
export function introduce(host: Machine, world: World, members: readonly PushPullNode[]): void {
  const { packetBudgetBytes, packetOverheadBytes } = host.options.swim;
  const state = { join: true, nodes: members, userState: new Uint8Array() };
  // Temporarily make the packet overhead fill the whole packet, so that no broadcasts are queued.
  host.feed({ type: 'packetOverhead', bytes: packetBudgetBytes });
  host.feed({ type: 'pushPullAnswer', exchange: 0, join: true, state });
  // Run all steps that are due now, because a large state is merged incrementally.
  while (world.time.step(world.time.nowMs));
  host.feed({ type: 'packetOverhead', bytes: packetOverheadBytes });
}
