import { refusals } from '@tserf/client/protocol';
import { printable } from '@tserf/core/internal';

const plainKinds = [
  'all',
  'read',
  'monitor',
  'join',
  'leave',
  'force-leave',
  'maintenance',
  'reload',
  'keys',
] as const;
const namedKinds = ['event', 'query', 'respond', 'tags', 'plugin'] as const;

type NamedKind = (typeof namedKinds)[number];

/**
 * An action that a client attempts, or the permission for it (docs/guides/access.md). As a
 * permission, `event` matches every name, and `event:deploy-*` matches names with that prefix.
 */
export type Action = (typeof plainKinds)[number] | NamedKind | `${NamedKind}:${string}`;

const permissionForm = new RegExp(
  `^(${plainKinds.join('|')}|(${namedKinds.join('|')})(:[^*]{0,255}.)?)$`,
);

export function isPermission(text: string): text is Action {
  return permissionForm.test(text);
}

/** Returns the error message for an invalid permission. */
export function unknownPermission(text: string): string {
  const forms = [...plainKinds, ...namedKinds.map((kind) => `${kind}[:NAME]`)].join(', ');
  return `unknown permission '${shown(text)}' (expected ${forms})`;
}

export const anonymousName = 'a client without a token';

/**
 * A live view of one client's permissions. It reflects changes immediately when the token is
 * revoked or a reload restricts it.
 */
export class Permissions {
  /** Identifies the client in messages, such as `token 'ci'`. */
  readonly name: string;
  /**
   * Clients with the same holder share rate limits. A temporary token inherits the holder of the
   * client that created it.
   */
  readonly holder: string;
  readonly #current: () => readonly Action[];

  constructor(name: string, current: () => readonly Action[], holder = name) {
    this.name = name;
    this.holder = holder;
    this.#current = current;
  }

  /** Empty when the client must authenticate first. */
  get list(): readonly Action[] {
    return this.#current();
  }

  get isReadOnly(): boolean {
    return this.list.every((permission) => permission === 'read');
  }

  allows(action: Action): boolean {
    return this.list.some((permission) => covers(permission, action));
  }

  /** Whether the client has this permission for at least one name. */
  allowsSome(kind: Action): boolean {
    return this.allows(kind) || this.list.some((permission) => permission.startsWith(`${kind}:`));
  }

  /** Returns the error message for a denied action. */
  refusal(action: Action): string {
    const remedy =
      this.name === anonymousName ? " (use a token, or run tserf as root or the agent's user)" : '';
    return `${refusals.permissionDenied}: ${this.name} lacks the permission '${shown(action)}'${remedy}`;
  }
}

function covers(permission: Action, action: Action): boolean {
  if (permission === 'all' || permission === action) return true;
  if (permission.endsWith('*')) return action.startsWith(permission.slice(0, -1));
  return !permission.includes(':') && action.startsWith(`${permission}:`);
}

const shown = (text: string) => printable(text.slice(0, 100));
