import { printable } from '../../common/printable.js';
import type { SerfMember } from '../../serf/member.js';
import { refuseUnknown, textOf } from '../arguments.js';
import { RequestError } from '../cluster-error.js';
import type { OwnerOptions, Ownership } from '../ownership.js';

/** A member's name, or the owner of a key among the members with these `tags`. */
export type RequestTarget = string | ({ readonly key: string } & OwnerOptions);

export type KeyOwners = Pick<Ownership, 'ownerOf' | 'ownersOf'>;

/** Chooses the members to which one request by key is sent, until one may have run it. */
export class KeyRoute {
  readonly #owners: KeyOwners;
  readonly #key: string;
  readonly #options: OwnerOptions;
  readonly #failures: RequestError[] = [];

  constructor(owners: KeyOwners, target: Exclude<RequestTarget, string>) {
    refuseUnknown(target, { key: true, tags: true, quorum: true }, 'target');
    const { key, ...options } = target;
    this.#owners = owners;
    this.#key = textOf(key, 'key');
    this.#options = options;
  }

  /** Returns the member to try. Throws a RequestError if there is none. */
  next(name: string): string {
    const owner = this.#firstUntried();
    if (owner !== undefined) return owner.name;
    const { tags = {}, quorum = 1 } = this.#options;
    const which = Object.keys(tags).length === 0 ? '' : ` with the tags ${JSON.stringify(tags)}`;
    const count = quorum === 1 ? 'no member' : `fewer than ${quorum} members`;
    const text = `request '${name}' failed: its key has no owner, because ${count}${which} can own keys now`;
    throw new RequestError('NO_OWNER', '', printable(text), false);
  }

  /** Notes a failure, and returns whether the request goes to another member. */
  failsOver(error: unknown): boolean {
    if (!(error instanceof RequestError) || error.code !== 'UNREACHABLE') return false;
    this.#failures.push(error);
    return !error.mayHaveRun && this.#firstUntried() !== undefined;
  }

  /** A member whose process has ended still owns its keys until that has been noticed. */
  #firstUntried(): SerfMember | undefined {
    if (this.#failures.length === 0) return this.#owners.ownerOf(this.#key, this.#options);
    return this.#owners
      .ownersOf(this.#key, this.#options)
      .find(({ name }) => this.#failures.every(({ member }) => member !== name));
  }
}
