import { createHash, randomBytes } from 'node:crypto';
import { after } from '@tserf/core/internal';
import { type Action, isPermission, Permissions, unknownPermission } from './permissions.js';
import type { AccessConfig } from './settings.js';

/** A token that only the running agent knows. */
export interface TemporaryToken {
  readonly token: string;
  readonly permissions: Permissions;
  revoke(): void;
}

/** Of temporary tokens for clients. Above `perCaller`, the oldest token of the same caller ends. */
const limits = { ttlMs: 24 * 3_600_000, perCaller: 256, permissions: 64 };

/** A new secret, and what a configuration file stores of it. */
export function newToken(): { readonly token: string; readonly sha256: string } {
  const token = `tserf_${randomBytes(32).toString('base64url')}`;
  return { token, sha256: digestOf(token) };
}

/** Tokens are compared by their digests, so the time of a comparison says nothing about a token. */
const digestOf = (token: string) => createHash('sha256').update(token).digest('hex');

/** Decides which permissions the clients of an agent have. */
export class Access {
  /** Of a client that comes over TCP and shows no token. */
  readonly anonymous = new Permissions('a client without a token', () =>
    this.#anonymousPermissions(),
  );
  /** Of a client that may open the Unix socket, or shows `rpc_auth` or the token of `newOwnerToken`. */
  readonly owner = new Permissions('the owner', () => ['all']);
  #config: AccessConfig;
  #hasPrivilegedPlugin = false;
  #ownerDigest: string | undefined;
  /** By digest. */
  readonly #temporary = new Map<string, Permissions>();
  /** By the name of the caller, the oldest first. */
  readonly #issued = new Map<string, Set<() => void>>();
  readonly #listeners = new Set<() => void>();

  constructor(config: AccessConfig) {
    this.#config = config;
  }

  configure(config: AccessConfig): void {
    this.#config = config;
    this.#changed();
  }

  /** Whether a plugin is configured that lets clients change machines. */
  setPrivileged(hasPrivilegedPlugin: boolean): void {
    this.#hasPrivilegedPlugin = hasPrivilegedPlugin;
    this.#changed();
  }

  /** Calls `listener` whenever permissions may have changed, until the returned function is called. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Undefined for an unknown token. */
  rightsOf(token: string): Permissions | undefined {
    if (token === '') return undefined;
    const digest = digestOf(token);
    if (digest === digestOf(this.#config.rpcAuth) || digest === this.#ownerDigest)
      return this.owner;
    const entry = () => this.#config.tokens.find(({ sha256 }) => sha256 === digest);
    const name = entry()?.name;
    if (name === undefined) return this.#temporary.get(digest);
    return new Permissions(`token '${name}'`, () => entry()?.permissions ?? []);
  }

  /** Makes a token with the permissions of `owner`. It replaces the previous one, and is valid as long as the agent runs. */
  newOwnerToken(): string {
    const { token, sha256 } = newToken();
    this.#ownerDigest = sha256;
    return token;
  }

  /** Makes a token that is valid until it is revoked. It never allows more than `parent` may do at the time. */
  grant(name: string, actions: readonly Action[], parent = this.owner): TemporaryToken {
    const { token, sha256 } = newToken();
    const permissions = new Permissions(
      name,
      () => (this.#temporary.has(sha256) ? actions.filter((action) => parent.allows(action)) : []),
      parent === this.owner ? name : parent.holder,
    );
    this.#temporary.set(sha256, permissions);
    const revoke = () => {
      if (this.#temporary.delete(sha256)) this.#changed();
    };
    return { token, permissions, revoke };
  }

  /**
   * Makes a token for a client, with the permissions `asked`, or with all of the caller's if that is empty.
   *
   * @throws {Error} with a message for the client
   */
  issue(caller: Permissions, asked: readonly string[], ttlMs: number): TemporaryToken {
    if ([...this.#temporary.values()].includes(caller))
      throw new Error('a temporary token cannot make further tokens');
    if (!(ttlMs > 0 && ttlMs <= limits.ttlMs))
      throw new Error('a temporary token must last longer than 0s, and at most 24h');
    if (asked.length > limits.permissions)
      throw new Error(`a temporary token has at most ${limits.permissions} permissions`);
    const permissions = (asked.length > 0 ? asked : caller.list).map((permission) => {
      if (!isPermission(permission)) throw new Error(unknownPermission(permission));
      if (!caller.allows(permission)) throw new Error(caller.refusal(permission));
      return permission;
    });
    const granted = this.grant(`a temporary token of ${caller.name}`, permissions, caller);
    const issued = this.#issued.get(caller.name) ?? new Set();
    const revoke = () => {
      expiry.cancel();
      issued.delete(revoke);
      granted.revoke();
    };
    const expiry = after(ttlMs, revoke);
    this.#issued.set(caller.name, issued.add(revoke));
    const [revokeOldest] = issued;
    if (issued.size > limits.perCaller) revokeOldest?.();
    return { ...granted, revoke };
  }

  /** Ends the tokens of `issue`, whose timers would keep the process running. */
  revokeIssued(): void {
    for (const issued of this.#issued.values()) for (const revoke of issued) revoke();
  }

  #anonymousPermissions(): readonly Action[] {
    const { rpcAuth, rpcAnonymous, tokens } = this.#config;
    if (rpcAuth !== '' || rpcAnonymous === 'none') return [];
    if (rpcAnonymous !== 'auto') return [rpcAnonymous];
    return this.#hasPrivilegedPlugin || tokens.length > 0 ? ['read'] : ['all'];
  }

  #changed(): void {
    for (const listener of this.#listeners) listener();
  }
}
