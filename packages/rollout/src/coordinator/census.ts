// See docs/internals/protocol/rollouts.md, "Starting a rollout".

import {
  byCodePoint,
  type LeaseHolder,
  type LeaseScope,
  memberSelector,
  type ServiceReport,
} from '@tserf/agent/plugin';
import type { AntiEntropy } from '../desired-state/anti-entropy.js';
import { migratedIn } from '../desired-state/migrations.js';
import type { SpecStore } from '../desired-state/spec-store.js';
import {
  type Answer,
  isInMaintenance,
  liveNames,
  type Member,
  type RolloutHost,
} from '../host/host.js';
import { scopeOf } from '../leases/keys.js';
import type { HistoryEntry } from '../protocol/history.js';
import type { Spec } from '../protocol/spec.js';

/** A lease covers at most this many services. */
const servicesLimit = 16;

/**
 * Maximum number of migrated but uncommitted versions to include in the next spec. Without a limit,
 * a member could report enough of them to push the committed versions out of the list.
 */
const uncommittedLimit = 10;

/**
 * How many times to ask an unresponsive member. The rollout proceeds without members that don't
 * respond, and a single lost reply should not be enough to exclude one.
 */
const tries = { expected: 3, unexpected: 2 };

/**
 * A member that has never responded, such as a Serf agent, is skipped for this long after a
 * timeout.
 */
const muteMs = 60_000;

/**
 * A member that is involved in a rollout, either because it is a target or because it runs the same
 * service.
 */
interface CensusNode {
  readonly name: string;
  /**
   * An `absent` node is a target that has failed, has shut down, is unresponsive, or is skipped for
   * maintenance.
   */
  readonly role: 'target' | 'bystander' | 'absent';
  /** On a target, the service that the change interrupts. */
  readonly service: string | undefined;
  /** The member's lease offer. */
  readonly offer?: string | undefined;
  /** The member's reports on the services. Undefined if it did not respond. */
  readonly reports?: readonly ServiceReport[] | undefined;
  /** Why the member is absent despite being alive. */
  readonly silence?: string | undefined;
  /** Whether it is absent because it is in maintenance. */
  readonly isInMaintenance?: boolean;
  /** Whether it is absent because it has shut down. */
  readonly hasLeft?: boolean;
}

export interface Census {
  readonly scope: LeaseScope;
  /** Sorted by name, with this node last. */
  readonly nodes: readonly CensusNode[];
  /** Members that are down or unresponsive and might be targets. */
  readonly unknown: readonly string[];
  /**
   * Members that are down or unresponsive, but that were running the affected services according to
   * other nodes.
   */
  readonly lostPeers: readonly string[];
  /**
   * The rollouts that hold or are queued for a lease, each with a node that reported it. Holders
   * come first.
   */
  readonly ahead: readonly { readonly node: string; readonly holder: LeaseHolder }[];
  /** The most recent rollout of the resource, as recorded by each target. */
  readonly lastRollouts: readonly HistoryEntry[];
  /** Whether any live target has a version. */
  readonly hasRelease: boolean;
  /** Whether any live target has a migration. */
  readonly canMigrate: boolean;
  /** The keys of versions whose migration must not run again, oldest first. */
  readonly migrated: readonly string[];
}

/** Determines which members a rollout involves, without changing any state on those members. */
export class CensusTaker {
  readonly #host: RolloutHost;
  readonly #store: SpecStore;
  readonly #antiEntropy: AntiEntropy;
  readonly #hasResponded = new Set<string>();
  readonly #mutedUntilMs = new Map<string, number>();

  constructor(host: RolloutHost, store: SpecStore, antiEntropy: AntiEntropy) {
    this.#host = host;
    this.#store = store;
    this.#antiEntropy = antiEntropy;
  }

  membersJoined(names: readonly string[]): void {
    for (const name of names) this.#mutedUntilMs.delete(name);
  }

  /**
   * Takes the census, and fetches any specs that the targets have and this node lacks.
   *
   * @throws {Error} If no live member is a target.
   */
  async take({
    resource,
    to,
    isRestart,
  }: Pick<Spec, 'resource' | 'to' | 'isRestart'>): Promise<Census> {
    const host = this.#host;
    this.#forgetDeparted();
    const selected = host.members().filter(await memberSelector(to));
    // A spec without patterns targets every member that has the resource, and the only way to find
    // those members is to ask them.
    const isExplicit = Object.keys(to).length > 0;
    const alive = selected.flatMap(({ name, status }) => (status === 'alive' ? name : []));
    const inspected = await this.#askAll(alive, isExplicit, (name) =>
      host.ask(name, 'inspect', { resource }),
    );
    const targets = new Map(
      [...inspected].flatMap(([name, { reply }]) =>
        reply?.status === 'target' ? [[name, reply] as const] : [],
      ),
    );
    if (targets.size === 0) throw new Error(whyNoTargets(inspected));
    const services = [...new Set([...targets.values()].flatMap(({ service }) => service ?? []))];
    if (services.length > servicesLimit)
      throw new Error(
        `${resource} belongs to more than ${servicesLimit} services: narrow the selection with -to`,
      );

    const scope = scopeOf(host, resource, services);
    const isSilent = (name: string) => inspected.get(name)?.failure === 'silent';
    const asked = services.length === 0 ? [...targets.keys()] : liveNames(host);
    const digests = new Map([...targets].map(([name, { digest }]) => [name, digest]));
    const [surveyed] = await Promise.all([
      this.#askAll(
        asked.filter((name) => !isSilent(name)),
        false,
        (name) => host.askAgent(name, 'survey', scope),
      ),
      this.#antiEntropy.syncWith(digests),
    ]);

    const peers = new Set([...surveyed.values()].flatMap(({ reply }) => reply?.peers ?? []));
    const selectedNames = new Set(selected.map(({ name }) => name));
    // A restart ignores nodes that neither have a version nor should have one.
    const isAffected = ({ release }: { readonly release?: string | undefined }) =>
      !isRestart || release !== 'none';
    // Skip nodes that are in maintenance, so that the work being done on them cannot fail the
    // rollout. They reconcile later. There are two exceptions: when all targets are in maintenance,
    // the rollout is clearly meant for them, and changes to the list of operators must never be
    // delayed.
    const skipsMaintenance =
      host.action(resource) !== 'admin' &&
      [...targets].some(([name, target]) => isAffected(target) && !isInMaintenance(host, name));
    const stopped = await host.stoppedMembers();
    const nodes: CensusNode[] = [];
    const unknown: string[] = [];
    for (const { name, status } of host.members()) {
      const survey = surveyed.get(name)?.reply;
      const surveyFields = { offer: survey?.offer, reports: survey?.services };
      const target = targets.get(name);
      const failure = inspected.get(name)?.failure;
      const inMaintenance = isInMaintenance(host, name);
      const isExpectedBack = status === 'failed' || inMaintenance || stopped.has(name);
      const isMissing = status === 'alive' ? survey === undefined : isExpectedBack;
      const mayBeTarget =
        selectedNames.has(name) &&
        (failure === 'incompatible' ||
          (isMissing && (failure === 'silent' || !inspected.has(name))));
      const isTarget = target !== undefined && isAffected(target);
      if (isTarget && inMaintenance && skipsMaintenance)
        nodes.push({ name, role: 'absent', service: target.service, isInMaintenance: true });
      else if (isTarget)
        nodes.push({ name, role: 'target', service: target.service, ...surveyFields });
      else if (mayBeTarget && (isExplicit || peers.has(name) || failure === 'incompatible'))
        nodes.push({
          name,
          role: 'absent',
          service: services[0],
          silence: silenceOf(status, failure),
          isInMaintenance: inMaintenance,
          hasLeft: status === 'left',
        });
      else if (survey?.services.length || (isMissing && peers.has(name)))
        nodes.push({ name, role: 'bystander', service: undefined, ...surveyFields });
      else if (mayBeTarget) unknown.push(name);
    }

    // Update the coordinator last, because it has to supervise the other nodes.
    const rank = ({ name }: CensusNode) => Number(name === host.self.name);
    nodes.sort((one, other) => rank(one) - rank(other) || byCodePoint(one.name, other.name));
    const aheadOf = (field: 'holder' | 'waiter') =>
      nodes.flatMap(({ name: node }) => {
        const holder = surveyed.get(node)?.reply?.[field];
        return holder === undefined || holder.isPreemptible ? [] : { node, holder };
      });
    return {
      scope,
      nodes,
      unknown: unknown.sort(byCodePoint),
      lostPeers: nodes.flatMap(({ name, offer }) => (!offer && peers.has(name) ? name : [])),
      ahead: [...aheadOf('holder'), ...aheadOf('waiter')],
      lastRollouts: [...targets.values()].flatMap(({ last }) => last ?? []),
      hasRelease: [...targets.values()].some(({ release }) => release === 'installed'),
      canMigrate: [...targets.values()].some(({ migration }) => migration !== undefined),
      migrated: this.#migrated(
        resource,
        [...targets.values()].flatMap(({ migrated }) => migrated ?? []),
      ),
    };
  }

  #migrated(resource: string, reported: readonly string[]): string[] {
    const { migrated } = this.#store.migrations.of(resource);
    const committed = migratedIn(this.#store.of(resource));
    const others = [...new Set([...reported, ...migrated])].filter(
      (key) => !committed.includes(key),
    );
    return [...committed, ...others.slice(-uncommittedLimit)];
  }

  async #askAll<Reply>(
    names: readonly string[],
    isExpected: boolean,
    ask: (name: string) => Promise<Answer<Reply>>,
  ): Promise<ReadonlyMap<string, Answer<Reply>>> {
    const host = this.#host;
    const askOne = async (name: string): Promise<Answer<Reply>> => {
      const limit = this.#triesFor(name, isExpected);
      if (limit === 0) return { failure: 'silent' };
      for (let count = 0; count < limit && host.member(name)?.status === 'alive'; count += 1) {
        const answer = await ask(name);
        if (answer.failure === 'silent') continue;
        this.#hasResponded.add(name);
        return answer;
      }
      this.#mutedUntilMs.set(name, host.nowMs() + muteMs);
      return { failure: 'silent' };
    };
    return new Map(
      await Promise.all(names.map(async (name) => [name, await askOne(name)] as const)),
    );
  }

  #triesFor(name: string, isExpected: boolean): number {
    if (this.#hasResponded.has(name) || this.#antiEntropy.isPeer(name)) return tries.expected;
    const isMuted = this.#host.nowMs() < (this.#mutedUntilMs.get(name) ?? 0);
    // Still try a muted member once if the operator selected it explicitly, since it may have
    // become reachable since the last command.
    if (isMuted) return isExpected ? 1 : 0;
    return isExpected ? tries.expected : tries.unexpected;
  }

  #forgetDeparted(): void {
    for (const known of [this.#hasResponded, this.#mutedUntilMs])
      for (const name of known.keys()) if (!this.#host.member(name)) known.delete(name);
  }
}

/** Returns the reason for skipping a target that is not alive. */
export function absenceText(hasLeft = false): string {
  return hasLeft ? 'it has shut down' : 'it has failed';
}

function silenceOf(status: Member['status'], failure: string | undefined): string | undefined {
  if (status !== 'alive') return undefined;
  return failure === 'incompatible'
    ? 'it uses a different protocol version'
    : 'it is not responding';
}

function whyNoTargets(
  inspected: ReadonlyMap<string, Answer<{ readonly status: string; readonly reason?: string }>>,
): string {
  for (const [name, { reply, failure }] of inspected) {
    if (reply?.reason !== undefined) return `${name} says: ${reply.reason}`;
    if (failure === 'incompatible') return `${name} uses a different protocol version`;
  }
  const silent = [...inspected].find(([, { failure }]) => failure === 'silent');
  const hint = silent === undefined ? '' : ` (${silent[0]} is not responding)`;
  return `no live member both matches these tags and runs the plugin${hint}`;
}
