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

/** How many migrated versions without a commit count. Members that report more cannot push the committed ones out of the next spec. */
const uncommittedLimit = 10;

/** How often a silent member is asked. A rollout would go on without it, so one lost reply must not decide that. */
const tries = { expected: 3, unexpected: 2 };

/** A member that has never answered, such as a Serf agent, is not waited for again within this time. */
const muteMs = 60_000;

/** A member that takes part in a rollout: a target, or a node that only runs the same service. */
interface Found {
  readonly name: string;
  /** `absent`: a target that has failed or shut down, does not answer, or is left out because it is in maintenance. */
  readonly role: 'target' | 'bystander' | 'absent';
  /** The service that a change interrupts on a target. */
  readonly service: string | undefined;
  /** Its offer for a lease. */
  readonly offer?: string | undefined;
  /** What it has said about the services. Undefined if it has not answered. */
  readonly reports?: readonly ServiceReport[] | undefined;
  /** Why it is absent although it is a live member. */
  readonly silence?: string | undefined;
  /** Whether it is absent because it is in maintenance. */
  readonly isInMaintenance?: boolean;
  /** Whether it is absent because it has shut down. */
  readonly hasLeft?: boolean;
}

export interface Census {
  readonly scope: LeaseScope;
  /** By name, with this node last. */
  readonly nodes: readonly Found[];
  /** Members that are down or silent, and might be targets. */
  readonly unknown: readonly string[];
  /** Members that are down or silent, and that others remember as nodes of the services. */
  readonly lostPeers: readonly string[];
  /** The rollouts that hold a lease or wait for one, each with a node that knows of it. Holders come first. */
  readonly ahead: readonly { readonly node: string; readonly holder: LeaseHolder }[];
  /** The most recent rollout of the resource that each target remembers. */
  readonly lastRollouts: readonly HistoryEntry[];
  /** Whether any live target has a version. */
  readonly hasRelease: boolean;
  /** Whether any live target has a migration. */
  readonly canMigrate: boolean;
  /** The keys of the versions that must not migrate again, oldest first. */
  readonly migrated: readonly string[];
}

/** Finds out who a rollout concerns. It changes nothing on other members. */
export class CensusTaker {
  readonly #host: RolloutHost;
  readonly #store: SpecStore;
  readonly #antiEntropy: AntiEntropy;
  readonly #hasAnswered = new Set<string>();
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
   * Also fetches the specs that the targets know and this node does not.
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
    // Without patterns, a spec is for all members that have the resource, which only they can tell.
    const isExplicit = Object.keys(to).length > 0;
    const alive = selected.flatMap(({ name, status }) => (status === 'alive' ? name : []));
    const inspected = await this.#askEach(alive, isExplicit, (name) =>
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
      throw new Error(`${resource} belongs to more than ${servicesLimit} services: narrow -to`);

    const scope = scopeOf(host, resource, services);
    const isSilent = (name: string) => inspected.get(name)?.failure === 'silent';
    const asked = services.length === 0 ? [...targets.keys()] : liveNames(host);
    const digests = new Map([...targets].map(([name, { digest }]) => [name, digest]));
    const [surveyed] = await Promise.all([
      this.#askEach(
        asked.filter((name) => !isSilent(name)),
        false,
        (name) => host.askAgent(name, 'survey', scope),
      ),
      this.#antiEntropy.syncWith(digests),
    ]);

    const peers = new Set([...surveyed.values()].flatMap(({ reply }) => reply?.peers ?? []));
    const selectedNames = new Set(selected.map(({ name }) => name));
    // A restart has nothing to do with a node that neither has a version nor should have one.
    const isAffected = ({ release }: { readonly release?: string | undefined }) =>
      !isRestart || release !== 'none';
    // Whatever is being done to a node in maintenance must not fail the rollout, so it reconciles later. If there is no other target, the
    // rollout is meant for it. A change of the operators must not wait.
    const skipsMaintenance =
      host.action(resource) !== 'admin' &&
      [...targets].some(([name, target]) => isAffected(target) && !isInMaintenance(host, name));
    const stopped = await host.stoppedMembers();
    const nodes: Found[] = [];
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

    // The coordinator changes last, because it has to supervise the others.
    const rank = ({ name }: Found) => Number(name === host.self.name);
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

  async #askEach<Reply>(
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
        this.#hasAnswered.add(name);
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
    if (this.#hasAnswered.has(name) || this.#antiEntropy.isPeer(name)) return tries.expected;
    const isMuted = this.#host.nowMs() < (this.#mutedUntilMs.get(name) ?? 0);
    // A member that the operator has selected may have become reachable since the last command.
    if (isMuted) return isExpected ? 1 : 0;
    return isExpected ? tries.expected : tries.unexpected;
  }

  #forgetDeparted(): void {
    for (const known of [this.#hasAnswered, this.#mutedUntilMs])
      for (const name of known.keys()) if (!this.#host.member(name)) known.delete(name);
  }
}

/** Why a target that is not alive is skipped. */
export function absenceText(hasLeft = false): string {
  return hasLeft ? 'it has shut down' : 'it has failed';
}

function silenceOf(status: Member['status'], failure: string | undefined): string | undefined {
  if (status !== 'alive') return undefined;
  return failure === 'incompatible' ? 'it speaks another protocol version' : 'it does not answer';
}

function whyNoTargets(
  inspected: ReadonlyMap<string, Answer<{ readonly status: string; readonly reason?: string }>>,
): string {
  for (const [name, { reply, failure }] of inspected) {
    if (reply?.reason !== undefined) return `${name} says: ${reply.reason}`;
    if (failure === 'incompatible') return `${name} speaks another protocol version`;
  }
  const silent = [...inspected].find(([, { failure }]) => failure === 'silent');
  const hint = silent === undefined ? '' : ` (${silent[0]} does not answer)`;
  return `no live member has these tags and the plugin${hint}`;
}
