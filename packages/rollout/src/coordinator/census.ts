// See docs/internals/protocol/rollouts.md, "Starting a rollout".

import { type LeaseHolder, type LeaseScope, memberSelector } from '@tserf/agent/experimental';
import { type InventoryNode, type MemberReplies, TserfError } from '@tserf/agent/plugin';
import type { SpecAntiEntropy } from '../desired-state/anti-entropy.js';
import { migratedIn } from '../desired-state/migrations.js';
import type { SpecStore } from '../desired-state/spec-store.js';
import { expectedNodes } from '../host/expected-nodes.js';
import { type Answer, askEach, isInMaintenance, type RolloutHost } from '../host/host.js';
import { scopeOf } from '../leases/keys.js';
import type { MigratorState } from '../protocol/migration.js';
import { hasVersion, type Spec, type SpecOf } from '../protocol/spec.js';
import { type Classification, classify } from './classify.js';
import type { Intent } from './intent.js';

/** A lease covers at most this many services. */
const servicesLimit = 16;

/**
 * Maximum number of migrated but uncommitted versions to include in the next spec. Without a limit,
 * a member could report enough of them to push the committed versions out of the list.
 */
const uncommittedLimit = 10;

/**
 * How many times to ask an unresponsive member. A single lost reply must not exclude one that is
 * `expected` to reply, or one that has no inventory entry but is `selected` explicitly. Any other is
 * still asked, because it may have just joined or reloaded its configuration.
 */
const tries = { expected: 3, selected: 2, other: 1 };

/** Number of members whose inventories are fetched before the nodes are classified. */
const informantCount = 3;

export interface Census extends Classification {
  readonly scope: LeaseScope;
  /**
   * The rollouts that hold or are queued for a lease, each with a node that reported it. Holders
   * come first.
   */
  readonly ahead: readonly { readonly node: string; readonly holder: LeaseHolder }[];
  /** The specs that are dated in the future, according to the targets. */
  readonly postdated: Spec['overrides'];
  /** Whether any live target has a version. */
  readonly hasRelease: boolean;
  /** The live targets that have a migration, with the state of their last one. */
  readonly migrators: ReadonlyMap<string, MigratorState>;
  /** The keys of versions whose migration must not run again, oldest first. */
  readonly migrated: readonly string[];
}

/** A rollback whose version has yet to be found. */
type Unresolved = Pick<SpecOf<'rollback'>, 'type' | 'resource' | 'to'>;

/** Determines which members a rollout involves, without changing any state on those members. */
export class CensusTaker {
  readonly #host: RolloutHost;
  readonly #store: SpecStore;
  readonly #antiEntropy: SpecAntiEntropy;

  constructor(host: RolloutHost, store: SpecStore, antiEntropy: SpecAntiEntropy) {
    this.#host = host;
    this.#store = store;
    this.#antiEntropy = antiEntropy;
  }

  /**
   * Takes the census, and fetches any specs that the targets have and this node lacks.
   *
   * @throws {TserfError} If no live member is a target.
   */
  async take(intent: Intent | Unresolved): Promise<Census> {
    const { resource, to } = intent;
    const content = 'content' in intent ? intent.content : undefined;
    const restartsOwner = intent.type === 'update' ? intent.restartsOwner : undefined;
    const host = this.#host;
    const { plugin } = host.kind;
    const isSelected = await memberSelector(to);
    const isExplicit = Object.keys(to).length > 0;
    // Waiting for Serf agents would delay every command by seconds.
    const live = (await expectedNodes(host)).filter(
      (node) => node.isAlive && (!node.isForeign || (isExplicit && isSelected(node))),
    );
    const inspectTries = ({ plugins }: InventoryNode) => {
      if (plugins?.includes(plugin)) return tries.expected;
      return plugins === undefined && isExplicit ? tries.selected : tries.other;
    };
    const inspected = await askNodes(live.filter(isSelected), inspectTries, (name) =>
      host.ask(name, 'inspect', { resource, content, restartsOwner }),
    );
    const targets = new Map(
      [...inspected.replies].flatMap(([name, { reply }]) =>
        reply?.status === 'target' ? [[name, reply] as const] : [],
      ),
    );
    if (targets.size === 0) throw new TserfError('NOT_FOUND', whyNoTargets(inspected));
    const services = [...new Set([...targets.values()].flatMap(({ service }) => service ?? []))];
    if (services.length > servicesLimit)
      throw new TserfError(
        'TOO_LARGE',
        `${resource} belongs to more than ${servicesLimit} services: narrow the selection with -to`,
      );

    const scope = scopeOf(host, resource, services);
    const silent = new Set(inspected.silent);
    const asked = live.filter(({ name }) =>
      services.length === 0 ? targets.has(name) : !silent.has(name),
    );
    const surveyTries = ({ name, plugins }: InventoryNode) =>
      plugins !== undefined || inspected.replies.has(name) ? tries.expected : tries.other;
    const digests = new Map([...targets].map(([name, { digest }]) => [name, digest]));
    const [{ replies: surveyed }] = await Promise.all([
      askNodes(asked, surveyTries, (name) => host.askAgent(name, 'survey', scope)),
      this.#antiEntropy.syncWith(digests),
    ]);

    // This node may be too new to know about a server that is down. Those that still run the service
    // are the most likely to know.
    const installed = [...targets].flatMap(([name, { release }]) =>
      release === 'installed' ? name : [],
    );
    const informants = [...new Set([...installed, ...surveyed.keys()])]
      .filter((name) => name !== host.self.name)
      .slice(0, informantCount);
    const findings = (await expectedNodes(host, informants)).map((node) => ({
      ...node,
      isSelected: isSelected(node),
      isInMaintenance: isInMaintenance(host, node.name),
      target: targets.get(node.name),
      failure: inspected.replies.has(node.name)
        ? inspected.replies.get(node.name)?.failure
        : ('silent' as const),
      mismatch: inspected.replies.get(node.name)?.mismatch ?? surveyed.get(node.name)?.mismatch,
      survey: surveyed.get(node.name)?.reply,
    }));
    const { nodes, unknown } = classify(findings, {
      coordinator: host.self.name,
      plugin,
      isExplicit,
      needsVersion: !hasVersion(intent),
      isUrgent: host.action(resource) === 'admin',
    });
    const aheadOf = (field: 'holder' | 'waiter') =>
      nodes.flatMap(({ name: node }) => {
        const holder = surveyed.get(node)?.reply?.[field];
        return holder === undefined || holder.isPreemptible ? [] : { node, holder };
      });
    return {
      scope,
      nodes,
      unknown,
      ahead: [...aheadOf('holder'), ...aheadOf('waiter')],
      postdated: [...targets.values()].flatMap(({ postdated }) => postdated ?? []),
      hasRelease: [...targets.values()].some(({ release }) => release === 'installed'),
      migrators: new Map(
        [...targets].flatMap(([name, { migration }]) => (migration ? [[name, migration]] : [])),
      ),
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
}

function askNodes<Reply>(
  nodes: readonly InventoryNode[],
  triesOf: (node: InventoryNode) => number,
  ask: (name: string) => Promise<Answer<Reply>>,
): Promise<MemberReplies<Answer<Reply>>> {
  const limits = new Map(nodes.map((node) => [node.name, triesOf(node)]));
  return askEach(limits.keys(), ask, { tries: (name) => limits.get(name) ?? 1 });
}

function whyNoTargets({
  replies,
  silent,
}: MemberReplies<Answer<{ readonly status: string; readonly reason?: string }>>): string {
  for (const [name, { mismatch }] of replies)
    if (mismatch !== undefined) return `${name} says: ${mismatch}`;
  for (const [name, { reply }] of replies)
    if (reply?.reason !== undefined) return `${name} says: ${reply.reason}`;
  const hint = silent.length === 0 ? '' : ` (${silent[0]} is not responding)`;
  return `no live member both matches these tags and runs the plugin${hint}: see "tserf members" and "tserf handlers"`;
}
