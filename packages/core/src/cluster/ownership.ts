import type { SerfMember, Tags } from '../serf/member.js';
import { badArgument, refuseUnknown, tagsOf } from './arguments.js';
import { Owners } from './owners.js';

/** Selects the members that keys are distributed among. */
export interface OwnerOptions {
  /**
   * Restricts the candidates to live members with exactly these tag values, such as `{ role:
   * 'cache' }`. Default: all live members.
   */
  readonly tags?: Tags;
}

/** Options for `Cluster.ownersOf`. */
export interface ReplicaOptions extends OwnerOptions {
  /** The maximum number of members to return, including the owner. Default: all. */
  readonly replicas?: number;
}

/** Receives the new and the previous assignment of keys to members. */
export type OwnersListener = (current: Owners, previous: Owners) => unknown;

interface Watcher {
  readonly tags: Tags;
  readonly listener: OwnersListener;
  owners: Owners;
}

/** Maximum number of tag selections whose members are cached. */
const cacheLimit = 64;

/**
 * Implements `ownerOf`, `ownersOf` and `watchOwners` on top of a changing member list. See
 * `Cluster` for their documentation.
 */
export class Ownership {
  readonly #members: () => readonly SerfMember[];
  readonly #listenerFailed: (error: unknown) => void;
  readonly #watchers = new Set<Watcher>();
  readonly #cache = new Map<string, Owners>();
  #cachedFor: readonly SerfMember[] | undefined;
  #pendingCheck: Promise<void> | undefined;

  /** @param members Returns the same array until a member changes. */
  constructor(members: () => readonly SerfMember[], listenerFailed: (error: unknown) => void) {
    this.#members = members;
    this.#listenerFailed = listenerFailed;
  }

  ownerOf(key: string, options: OwnerOptions = {}): SerfMember | undefined {
    refuseUnknown(options, { tags: true }, 'options');
    return this.#ownersWith(tagsOf(options.tags ?? {}, 'tags')).ownerOf(key);
  }

  ownersOf(key: string, options: ReplicaOptions = {}): SerfMember[] {
    refuseUnknown(options, { tags: true, replicas: true }, 'options');
    return this.#ownersWith(tagsOf(options.tags ?? {}, 'tags')).ownersOf(key, options.replicas);
  }

  watchOwners(options: OwnerOptions, listener: OwnersListener): () => void {
    refuseUnknown(options, { tags: true }, 'options');
    if (typeof listener !== 'function') throw badArgument('listener must be a function');
    const tags = tagsOf(options.tags ?? {}, 'tags');
    const watcher = { tags, listener, owners: this.#ownersWith(tags) };
    this.#watchers.add(watcher);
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
    await Promise.all(checks.map((check) => check.catch(this.#listenerFailed)));
  }

  async #check(watcher: Watcher): Promise<void> {
    const previous = watcher.owners;
    const current = this.#ownersWith(watcher.tags);
    watcher.owners = current;
    const isSame =
      current.members.length === previous.members.length &&
      current.members.every(({ name }, index) => name === previous.members[index]?.name);
    if (!isSame) await watcher.listener(current, previous);
  }

  #ownersWith(tags: Tags): Owners {
    const members = this.#members();
    const key = JSON.stringify(tags);
    if (members !== this.#cachedFor) this.#cache.clear();
    this.#cachedFor = members;
    const cached = this.#cache.get(key);
    if (cached !== undefined) return cached;

    const wanted = Object.entries(tags);
    const owners = new Owners(
      members.filter(
        (member) =>
          member.status === 'alive' && wanted.every(([tag, value]) => member.tags[tag] === value),
      ),
    );
    if (this.#cache.size >= cacheLimit) this.#cache.clear();
    this.#cache.set(key, owners);
    return owners;
  }
}
