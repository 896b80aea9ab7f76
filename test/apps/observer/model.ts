import {
  type Command,
  firstSecret,
  isRollout,
  isStart,
  type Release,
  type Rollout,
} from './episode.ts';
import type { Output, PlayedEpisode, Timeline } from './timeline.ts';

/** What an operator believes who has read the output of every command. */
export interface Model {
  /** For each server, the versions that it was given and that were not undone, oldest first. */
  readonly versions: ReadonlyMap<string, readonly string[]>;
  readonly releases: ReadonlyMap<string, Release>;
  /** Which version a deploy was meant to bring to which server, whatever its result. */
  readonly sent: readonly Delivery[];
  /** The deploys that were committed since the last revocation. */
  readonly trusted: readonly Delivery[];
  /** The versions that the present key has signed, whatever the result of their deploy. */
  readonly signed: readonly string[];
  readonly isStopped: boolean;
  readonly inMaintenance: readonly string[];
  readonly secret: string;
  readonly balancer: string;
}

interface Delivery {
  readonly node: string;
  readonly version: string;
}

/** Returns the model after the first `count` episodes, or after all of them. */
export function modelOf(
  { servers, balancer, episodes }: Pick<Timeline, 'servers' | 'balancer' | 'episodes'>,
  count = episodes.length,
): Model {
  const versions = new Map(servers.map((node) => [node, []]));
  const empty: Model = {
    versions,
    releases: new Map(),
    sent: [],
    trusted: [],
    signed: [],
    isStopped: false,
    inMaintenance: [],
    secret: firstSecret,
    balancer,
  };
  return episodes.slice(0, count).reduce(modelAfter, empty);
}

export function modelAfter(before: Model, { command, output, revokesKey }: PlayedEpisode): Model {
  const model = revokesKey ? { ...before, trusted: [], signed: [] } : before;
  if (command === undefined || output === undefined) return model;
  const isStopped = model.isStopped && !(isStart(command) && isCommitted(output));
  return afterCommand({ ...model, isStopped }, command, output);
}

function afterCommand(model: Model, command: Command, output: Output): Model {
  if (command.type === 'restart' || command.type === 'start') return model;
  if (command.type === 'stop') return isCommitted(output) ? { ...model, isStopped: true } : model;
  if (command.type === 'set-secret')
    return isCommitted(output) ? { ...model, secret: command.value } : model;
  if (!isRollout(command)) {
    if (output.exitCode !== 0) return model;
    const inMaintenance = model.inMaintenance.filter((node) => node !== command.node);
    if (command.type === 'maintenance') inMaintenance.push(command.node);
    return { ...model, inMaintenance };
  }
  const releases = new Map(model.releases);
  const sent = [...model.sent];
  const trusted = [...model.trusted];
  if (command.type === 'deploy') {
    const { type: _type, to: _to, maxFailures: _max, starts: _starts, ...release } = command;
    const { version } = release;
    const deliveries = targetsOf(model, command, output).map((node) => ({ node, version }));
    sent.push(...deliveries);
    if (isCommitted(output)) trusted.push(...deliveries);
    releases.set(version, release);
  }
  const versions = new Map(model.versions);
  for (const node of isCommitted(output) ? targetsOf(model, command, output) : []) {
    if (desiredOn(model, node) === command.version) continue;
    const given = versions.get(node) ?? [];
    const kept = command.type === 'rollback' ? given.slice(0, -2) : given;
    versions.set(node, [...kept, command.version]);
  }
  const signed = command.type === 'deploy' ? [...model.signed, command.version] : model.signed;
  return { ...model, versions, releases, sent, trusted, signed };
}

/** A rollout or a stop can take effect and still exit with 1, if some nodes have yet to catch up. */
export function isCommitted({ exitCode, result }: Output): boolean {
  return exitCode === 0 || result === 'incomplete';
}

/**
 * Returns the nodes that a command is meant for. A rollback without `-to` may choose which version
 * it undoes, but must then undo it everywhere.
 */
export function targetsOf(model: Model, command: Rollout, output: Output): readonly string[] {
  const servers = [...model.versions.keys()];
  if (command.to !== undefined) return command.to;
  if (command.type !== 'rollback' || output.nodes.length === 0) return servers;
  const undone = output.nodes.map(({ name }) => desiredOn(model, name));
  return servers.filter((node) => undone.includes(desiredOn(model, node)));
}

export function desiredOn({ versions }: Model, node: string): string | undefined {
  return versions.get(node)?.at(-1);
}

export function previousOn({ versions }: Model, node: string): string | undefined {
  return versions.get(node)?.at(-2);
}

/** A rollback must not spread a version to a node that it was never deployed to. */
export function mayRestore({ sent }: Model, node: string, version: string): boolean {
  return sent.some((each) => each.node === node && each.version === version);
}

export function isGood({ releases }: Model, version: string | undefined): boolean {
  return version !== undefined && releases.get(version)?.flaw === undefined;
}

/** Whether every server is meant to run a good release. */
export function isSound(model: Model): boolean {
  const servers = [...model.versions.keys()];
  return !model.isStopped && servers.every((node) => isGood(model, desiredOn(model, node)));
}

/** Whether each server's desired version was deployed to it with a key that is still trusted. */
export function isTrusted(model: Model): boolean {
  return [...model.versions.keys()].every((node) =>
    isTrustedOn(model, node, desiredOn(model, node)),
  );
}

export function isTrustedOn({ trusted }: Model, node: string, version: string | undefined) {
  return trusted.some((each) => each.node === node && each.version === version);
}

/** Returns the episodes, each with what the operator believed before and after it. */
export function withModels(timeline: Timeline) {
  return timeline.episodes.map((episode, index) => {
    const before = modelOf(timeline, index);
    return { episode, before, after: modelAfter(before, episode) };
  });
}
