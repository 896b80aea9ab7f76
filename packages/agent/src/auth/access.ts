import { createHash, randomBytes } from 'node:crypto';
import { after } from '@tserf/core/internal';
import { hasClosedDefaults } from './closed-defaults.js';
import {
  type Action,
  anonymousName,
  isPermission,
  Permissions,
  unknownPermission,
} from './permissions.js';
import type { AccessConfig } from './settings.js';

type Config = AccessConfig & Parameters<typeof hasClosedDefaults>[0];

/** A token that exists only in the running agent's memory. */
export interface TemporaryToken {
  readonly token: string;
  readonly permissions: Permissions;
  revoke(): void;
}

/**
 * Limits on temporary client tokens. When a caller exceeds `perCaller`, its oldest token is
 * revoked.
 */
const limits = { ttlMs: 24 * 3_600_000, perCaller: 256, permissions: 64 };

/** Generates a token and the hash to store in a configuration file. */
export function newToken(): { readonly token: string; readonly sha256: string } {
  const token = `tserf_${randomBytes(32).toString('base64url')}`;
  return { token, sha256: digestOf(token) };
}

/** Tokens are compared by digest so that timing reveals nothing about them. */
const digestOf = (token: string) => createHash('sha256').update(token).digest('hex');

/** Decides which permissions the clients of an agent have. */
export class Access {
  /** Permissions of a TCP client that presents no token. */
  readonly anonymous = new Permissions(anonymousName, () =>
    this.#defaultPermissions(hasClosedDefaults(this.#config)),
  );
  /**
   * Allows everything while the agent is unrestricted. That it has handlers closes it to other
   * users, but not to the scripts of those handlers.
   */
  readonly unrestricted = new Permissions('a handler script', () =>
    this.#defaultPermissions(false),
  );
  /**
   * Permissions of a client that can open the Unix socket, or that presents `rpc_auth` or the token
   * from `newOwnerToken`.
   */
  readonly owner = new Permissions('the owner', () => ['all']);
  #config: Config;
  #hasPrivilegedPlugin = false;
  #ownerDigest: string | undefined;
  /** Keyed by digest. */
  readonly #temporary = new Map<string, Permissions>();
  /** Revoke functions by caller name, oldest first. */
  readonly #issued = new Map<string, Set<() => void>>();
  readonly #listeners = new Set<() => void>();

  constructor(config: Config) {
    this.#config = config;
  }

  configure(config: Config): void {
    this.#config = config;
    this.#changed();
  }

  /** Records whether any configured plugin lets clients modify machines. */
  setPrivileged(hasPrivilegedPlugin: boolean): void {
    this.#hasPrivilegedPlugin = hasPrivilegedPlugin;
    this.#changed();
  }

  /**
   * Calls `listener` whenever permissions may have changed, until the returned function is called.
   */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Returns the permissions that a token grants, or undefined if the token is unknown. */
  permissionsOf(token: string): Permissions | undefined {
    if (token === '') return undefined;
    const digest = digestOf(token);
    if (digest === digestOf(this.#config.rpcAuth) || digest === this.#ownerDigest)
      return this.owner;
    const entry = () => this.#config.tokens.find(({ sha256 }) => sha256 === digest);
    const name = entry()?.name;
    if (name === undefined) return this.#temporary.get(digest);
    return new Permissions(`token '${name}'`, () => entry()?.permissions ?? []);
  }

  /**
   * Creates a token with the `owner` permissions. It replaces the previous one and is valid until
   * the agent exits.
   */
  newOwnerToken(): string {
    const { token, sha256 } = newToken();
    this.#ownerDigest = sha256;
    return token;
  }

  /**
   * Creates a token that is valid until revoked. The token never allows more than `parent`
   * currently allows.
   */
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
   * Issues a temporary token with the `requested` permissions, or with all of the caller's
   * permissions if the list is empty.
   *
   * @throws {Error} With a message for the client.
   */
  issue(caller: Permissions, requested: readonly string[], ttlMs: number): TemporaryToken {
    if ([...this.#temporary.values()].includes(caller))
      throw new Error('a temporary token cannot create other tokens');
    if (!(ttlMs > 0 && ttlMs <= limits.ttlMs))
      throw new Error('the lifetime of a temporary token must be greater than 0s and at most 24h');
    if (requested.length > limits.permissions)
      throw new Error(`a temporary token can have at most ${limits.permissions} permissions`);
    const permissions = (requested.length > 0 ? requested : caller.list).map((permission) => {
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

  /**
   * Revokes all tokens created by `issue`, so that their expiry timers don't keep the process
   * alive.
   */
  revokeIssued(): void {
    for (const issued of this.#issued.values()) for (const revoke of issued) revoke();
  }

  #defaultPermissions(isClosed: boolean): readonly Action[] {
    const { rpcAuth, rpcAnonymous, tokens } = this.#config;
    if (rpcAuth !== '' || rpcAnonymous === 'none') return [];
    if (rpcAnonymous !== 'auto') return [rpcAnonymous];
    return isClosed || this.#hasPrivilegedPlugin || tokens.length > 0 ? ['read'] : ['all'];
  }

  #changed(): void {
    for (const listener of this.#listeners) listener();
  }
}
