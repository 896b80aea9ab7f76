import type { RandomSource } from '@tserf/simulator';
import type { Command, Episode, Fault, Release, Rollout } from './episode.ts';
import { desiredOn, isSound, type Model, previousOn } from './model.ts';
import { beyondLeaseMs, provingOutageMs, untilExit, withinLeaseMs } from './timing.ts';

/** Chooses what happens next. `version` names the new release, if there is one. */
export function randomEpisode(random: RandomSource, model: Model, version: string): Episode {
  const servers = [...model.versions.keys()];
  const others = servers.filter((node) => node !== model.balancer);
  const via = random.pick([model.balancer, model.balancer, ...servers]);
  const rollout = () => randomRollout(random, model, version);
  const when = () =>
    random.chance(0.5)
      ? { inHookOf: random.pick(servers) }
      : { afterMs: random.integer(0, 12_000) };
  return weighted<Episode>(random, [
    [8, () => ({ via, command: rollout() })],
    [2, () => ({ via, command: rollout(), disturbance: { type: 'cancel' }, when: when() })],
    [4, () => ({ via, command: rollout(), disturbance: randomFault(random, model), when: when() })],
    [1, () => ({ command: rollout(), ...faultBeforehand(random, model) })],
    [3, () => ({ via, command: rollout(), ...interruptedHook(random, servers) })],
    [1, () => randomOutage(random, model)],
    // Visitors are still served without agents, but tserf knows less about them.
    [
      others.length > 0 ? 1 : 0,
      () => ({
        via: random.pick(others),
        command: rollout(),
        disturbance: { type: 'kill-agent', nodes: [model.balancer], ...untilExit },
      }),
    ],
    [
      others.length > 0 ? 1 : 0,
      () => ({ disturbance: { type: 'kill-agent', nodes: others, forMs: provingOutageMs } }),
    ],
    [
      2 + 4 * model.inMaintenance.length,
      () => ({ via, command: randomMaintenance(random, model) }),
    ],
    // Little can be checked on a broken site, so a fix usually follows soon.
    [isSound(model) ? 0 : 15, () => ({ via, command: { type: 'deploy', version } })],
  ]);
}

/** The same for servers with systemd, which have more that can go wrong, and can stop the app. */
export function randomSystemdEpisode(random: RandomSource, model: Model, version: string): Episode {
  // Only on such a site has every server got its version, which a revocation would prevent.
  const isIntact = model.isStopped || (isSound(model) && model.inMaintenance.length === 0);
  const revokesKey = isIntact && random.chance(0.12);
  if (model.isStopped) return { ...whileStopped(random, model, version), revokesKey };
  if (isIntact && random.chance(0.15)) return { ...randomStop(random, model), revokesKey };
  return { ...whileRunning(random, model, version), revokesKey };
}

function whileRunning(random: RandomSource, model: Model, version: string): Episode {
  const episode = randomEpisode(random, model, version);
  // Without Caddy, nobody could see which of two instances a command has chosen.
  if (episode.disturbance?.type === 'kill-balancer') return { disturbance: episode.disturbance };
  if (episode.command === undefined) return episode;
  return {
    ...episode,
    ...(episode.when && random.chance(0.5) && randomSystemdFault(random, model)),
    command: systemdCommand(random, model, episode.command, version),
    hasBusyWorkers: random.chance(0.15),
  };
}

/** One of the other servers may miss the stop. */
function randomStop(random: RandomSource, { versions }: Model): Episode {
  const via = random.pick([...versions.keys()]);
  const others = [...versions.keys()].filter((node) => node !== via);
  const episode = { via, command: { type: 'stop' }, hasBusyWorkers: random.chance(0.15) } as const;
  if (others.length === 0 || random.chance(0.5)) return episode;
  return { ...episode, disturbance: randomAgentFault(random, others) };
}

function whileStopped(random: RandomSource, model: Model, version: string): Episode {
  const servers = [...model.versions.keys()];
  const via = random.pick(servers);
  const rollout = randomRollout(random, model, version);
  const good = { type: 'deploy', version, starts: true } as const;
  const start = random.pick<Rollout>([
    { type: 'start' },
    { type: 'start' },
    good,
    { ...good, flaw: random.pick(['crashes', 'fails-in-use'] as const) },
    { type: 'rollback', version: previousOn(model, via) ?? version, starts: true },
  ]);
  const fault = randomAgentFault(random, servers);
  const when = { inHookOf: random.pick(servers) };
  return weighted<Episode>(random, [
    [6, () => ({ via, command: start })],
    [2, () => ({ via, command: start, disturbance: fault, when })],
    [1, () => ({ via, command: start, disturbance: { type: 'cancel' }, when })],
    [3, () => ({ via, command: rollout })],
    [1, () => ({ via, command: { type: 'set-secret', value: `secret-${version}` } })],
    [1, () => ({ disturbance: fault })],
  ]);
}

function randomAgentFault(random: RandomSource, servers: readonly string[]): Fault {
  return {
    type: random.pick(['kill-agent', 'stop-agent'] as const),
    nodes: [random.pick(servers)],
    forMs: random.pick([0, 10_000, beyondLeaseMs]),
  };
}

/** Takes the whole site down for so long that `tserf status` has to notice. */
export function randomOutage(random: RandomSource, model: Model): Episode {
  const servers = [...model.versions.keys()];
  const disturbance = random.pick<Fault>([
    { type: 'kill-balancer', nodes: [model.balancer], forMs: provingOutageMs },
    { type: 'kill-app', nodes: servers, forMs: provingOutageMs },
  ]);
  return { disturbance };
}

function systemdCommand(
  random: RandomSource,
  model: Model,
  command: Command,
  version: string,
): Command {
  if (command.type === 'maintenance')
    return { ...command, allowsDowntime: model.versions.size === 1 };
  if (command.type === 'restart') return { ...command, setting: `setting-${version}` };
  if (command.type !== 'deploy') return command;
  // On Caddy's own node, this is no flaw, so a command that only these servers have takes its turn.
  if (command.flaw === 'loopback-only' || random.chance(0.05))
    return { type: 'set-secret', value: `secret-${version}` };
  return command;
}

function randomSystemdFault(random: RandomSource, { versions, balancer }: Model): Episode {
  const node = random.pick([...versions.keys()]);
  const nodes = [node];
  const later = { afterMs: random.integer(0, 20_000) };
  const length = random.pick([
    { forMs: withinLeaseMs },
    { forMs: beyondLeaseMs },
    { forMs: 60_000, endsAtExit: true },
  ]);
  return weighted<Episode>(random, [
    [1, () => ({ disturbance: { type: 'starve-agent', nodes, ...length }, when: later })],
    [1, () => ({ disturbance: { type: 'break-app', nodes, ...length }, when: later })],
    [
      node === balancer ? 0 : 3,
      () => ({ disturbance: { type: 'cut-off', nodes, ...length }, when: { inHookOf: node } }),
    ],
  ]);
}

function randomRollout(random: RandomSource, model: Model, version: string): Rollout {
  const servers = [...model.versions.keys()];
  const to = random.chance(0.35)
    ? random.sample(servers, random.pick([1, 1, 2])).sort()
    : undefined;
  const current = model.releases.get(desiredOn(model, random.pick(servers)) ?? '') ?? { version };
  const any = random.pick([...model.releases.keys()]);
  const previous = previousOn(model, random.pick(to ?? servers)) ?? any;
  const rollout = weighted<Rollout>(random, [
    [12, () => ({ type: 'deploy', ...randomRelease(random, version) })],
    [3, () => ({ type: 'deploy', ...randomRelease(random, version), maxFailures: 1 })],
    [3, () => ({ type: 'deploy', ...current })],
    [5, () => ({ type: 'rollback', version: previous })],
    [1, () => ({ type: 'rollback', version: any })],
    [2, () => ({ type: 'restart' })],
  ]);
  return to ? { ...rollout, to } : rollout;
}

function randomRelease(random: RandomSource, version: string): Release {
  const good = random.chance(0.5) ? { version } : { version, hookMs: random.integer(2, 5) * 1_000 };
  return weighted<Release>(random, [
    [10, () => good],
    [
      4,
      () => ({
        ...good,
        flaw: 'fails-late',
        worksForMs: random.pick([1, 4, 6, 8, 12, 25]) * 1_000,
      }),
    ],
    [2, () => ({ ...good, flaw: 'loopback-only' })],
    [2, () => ({ ...good, flaw: 'fails-in-use' })],
    [1, () => ({ ...good, flaw: 'crashes' })],
    [1, () => ({ version, flaw: 'hook-hangs' })],
  ]);
}

function randomFault(random: RandomSource, model: Model): Fault {
  const servers = [...model.versions.keys()];
  // From too short for anyone to notice, to longer than a lease.
  const forMs = random.pick([0, 3_000, 10_000, provingOutageMs, beyondLeaseMs, 40_000]);
  const type = random.pick(['kill-agent', 'stop-agent'] as const);
  return random.pick<Fault>([
    { type, nodes: [random.pick(servers)], forMs },
    { type, nodes: [model.balancer], forMs },
    { type: 'kill-app', nodes: random.sample(servers, random.pick([1, 1, 2, 3])).sort(), forMs },
    { type: 'kill-balancer', nodes: [model.balancer], forMs },
  ]);
}

function faultBeforehand(random: RandomSource, model: Model): Episode {
  const servers = [...model.versions.keys()];
  const disturbance = randomFault(random, model);
  const spared = [model.balancer, ...servers].filter((node) => !disturbance.nodes.includes(node));
  return { disturbance, via: spared.length > 0 ? random.pick(spared) : model.balancer };
}

function interruptedHook(random: RandomSource, servers: readonly string[]): Episode {
  const node = random.pick(servers);
  const type = random.pick(['kill-agent', 'stop-agent'] as const);
  const forMs = random.pick([0, 0, 10_000]);
  return { disturbance: { type, nodes: [node], forMs }, when: { inHookOf: node } };
}

function randomMaintenance(random: RandomSource, { versions, inMaintenance }: Model): Command {
  return inMaintenance.length > 0 && random.chance(0.75)
    ? { type: 'end-maintenance', node: random.pick(inMaintenance) }
    : { type: 'maintenance', node: random.pick([...versions.keys()]) };
}

function weighted<T>(random: RandomSource, choices: readonly [weight: number, () => T][]): T {
  return random.pick(
    choices.flatMap(([weight, make]) => Array.from({ length: weight }, () => make)),
  )();
}
