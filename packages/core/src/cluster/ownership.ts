import { handicapOf, released, type SerfMember, type Tags, unfitTag } from '../serf/member.js';
import { badArgument, integerOf, refuseUnknown, tagsOf } from './arguments.js';
import { Owners } from './owners.js';

/** Selects the members that keys are distributed among. */
export interface OwnerOptions {
  /**
   * Restricts the candidates to live members with exactly these tag values, such as `{ role:
   * 'cache' }`. Default: all live members.
   */
  readonly tags?: Tags;
  /**
   * No key has an owner while there are fewer candidates than this. With a majority of the instances
   * that you run, one that starts alone owns nothing, and one that is cut off gives up its keys once
   * it has noticed. Default: 1.
   */
  readonly quorum?: number;
}

/** Options for `Cluster.ownersOf`. */
export interface ReplicaOptions extends OwnerOptions {
  /** The maximum number of members to return, including the owner. Default: all. */
  readonly replicas?: number;
}

/** Receives the new and the previous assignment of keys. In the first call, `previous` is empty. */
export type OwnersListener = (current: Owners, previous: Owners) => unknown;

/** What an `Ownership` needs from the node that it belongs to. */
export interface OwnershipHost {
  /** Returns the same array until a member changes. */
  members(): readonly SerfMember[];
  /** This node's name while it is offline, joining, leaving or stopped, which its own entry may not show. */
  excluded(): string | undefined;
  listenerFailed(error: unknown): void;
}

type Selection = Required<OwnerOptions>;

interface Watcher {
  readonly selection: Selection;
  readonly listener: OwnersListener;
  /** Undefined until the first call. */
  owners: Owners | undefined;
}

/** Maximum number of selections whose members are cached. */
const cacheLimit = 64;

const nobody = new Owners<SerfMember>([]);

/**
 * Implements `ownerOf`, `ownersOf` and `watchOwners` on top of a changing member list. See
 * `Cluster` for their documentation.
 */
export class Ownership {
  readonly #host: OwnershipHost;
  readonly #watchers = new Set<Watcher>();
  readonly #cache = new Map<string, Owners>();
  #cachedFor: readonly SerfMember[] | undefined;
  #pendingCheck: Promise<void> | undefined;

  constructor(host: OwnershipHost) {
    this.#host = host;
  }

  ownerOf(key: string, options: OwnerOptions = {}): SerfMember | undefined {
    refuseUnknown(options, { tags: true, quorum: true }, 'options');
    return this.#ownersIn(selectionOf(options)).ownerOf(key);
  }

  ownersOf(key: string, options: ReplicaOptions = {}): SerfMember[] {
    refuseUnknown(options, { tags: true, quorum: true, replicas: true }, 'options');
    return this.#ownersIn(selectionOf(options)).ownersOf(key, options.replicas);
  }

  watchOwners(options: OwnerOptions, listener: OwnersListener): () => void {
    refuseUnknown(options, { tags: true, quorum: true }, 'options');
    if (typeof listener !== 'function') throw badArgument('listener must be a function');
    const watcher = { selection: selectionOf(options), listener, owners: undefined };
    this.#watchers.add(watcher);
    void this.membersChanged();
    return () => void this.#watchers.delete(watcher);
  }

  /**
   * Notifies the listeners. Changes that arrive together, as in a join, are reported in a single
   * call. Resolves when the listeners have finished, and never rejects.
   */
  membersChanged(): Promise<void> {
    this.#pendingCheck ??= Promise.resolve().then(() => this.#checkAll());
    return this.#pendingCheck;
  }

  async #checkAll(): Promise<void> {
    this.#pendingCheck = undefined;
    const checks = [...this.#watchers].map((watcher) => this.#check(watcher));
    const failed = (error: unknown) => this.#host.listenerFailed(error);
    await Promise.all(checks.map((check) => check.catch(failed)));
  }

  async #check(watcher: Watcher): Promise<void> {
    // An earlier listener may have stopped this one.
    if (!this.#watchers.has(watcher)) return;
    const previous = watcher.owners;
    const current = this.#ownersIn(watcher.selection);
    watcher.owners = current;
    if (previous === undefined || !isSameRanking(current, previous))
      await watcher.listener(current, previous ?? nobody);
  }

  #ownersIn({ tags, quorum }: Selection): Owners {
    const members = this.#host.members();
    const excluded = this.#host.excluded();
    const key = JSON.stringify([tags, quorum, excluded]);
    if (members !== this.#cachedFor) this.#cache.clear();
    this.#cachedFor = members;
    const cached = this.#cache.get(key);
    if (cached !== undefined) return cached;

    const wanted = Object.entries(tags);
    const candidates = members.filter(
      (member) =>
        member.status === 'alive' &&
        member.name !== excluded &&
        member.tags[unfitTag] !== released &&
        wanted.every(([tag, value]) => member.tags[tag] === value),
    );
    const owners = candidates.length < quorum ? nobody : new Owners(candidates);
    if (this.#cache.size >= cacheLimit) this.#cache.clear();
    this.#cache.set(key, owners);
    return owners;
  }
}

function selectionOf({ tags = {}, quorum = 1 }: OwnerOptions): Selection {
  return {
    tags: { ...tagsOf(tags, 'tags') },
    quorum: integerOf(quorum, [1, Number.MAX_SAFE_INTEGER], 'quorum'),
  };
}

function isSameRanking(one: Owners, other: Owners): boolean {
  return (
    one.members.length === other.members.length &&
    one.members.every((member, index) => {
      const counterpart = other.members[index];
      return (
        member.name === counterpart?.name &&
        member.address === counterpart.address &&
        member.port === counterpart.port &&
        handicapOf(member) === handicapOf(counterpart)
      );
    })
  );
}
