import { refusals } from '@tserf/client/protocol';
import { printable } from '@tserf/core/internal';

const plainKinds = ['all', 'read', 'monitor', 'join', 'leave', 'force-leave', 'keys'] as const;
const namedKinds = ['event', 'query', 'respond', 'tags', 'plugin'] as const;

type NamedKind = (typeof namedKinds)[number];

/**
 * Something that a client wants to do, and the right to do it (docs/access.md). As a right, `event` stands for every name, and
 * `event:deploy-*` for those with this beginning.
 */
export type Action = (typeof plainKinds)[number] | NamedKind | `${NamedKind}:${string}`;

const rightForm = new RegExp(
  `^(${plainKinds.join('|')}|(${namedKinds.join('|')})(:[^*]{0,255}.)?)$`,
);

export function isRight(text: string): text is Action {
  return rightForm.test(text);
}

/** The message for a text that is not a right. */
export function unknownRight(text: string): string {
  const forms = [...plainKinds, ...namedKinds.map((kind) => `${kind}[:NAME]`)].join(', ');
  return `unknown permission '${shown(text)}' (expected ${forms})`;
}

/** What one client may do. It is always current: after a reload or the end of its token, the same object allows less. */
export class Rights {
  /** Names the client in messages: `token 'ci'`. */
  readonly name: string;
  /** Clients with the same holder share their limits. A temporary token has the holder of the client that made it. */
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
    return this.list.every((right) => right === 'read');
  }

  may(action: Action): boolean {
    return this.list.some((right) => covers(right, action));
  }

  /** Whether the client has this right for at least one name. */
  maySome(kind: Action): boolean {
    return this.may(kind) || this.list.some((right) => right.startsWith(`${kind}:`));
  }

  /** The message for a client that may not do this. */
  refusal(action: Action): string {
    return `${refusals.permissionDenied}: ${this.name} lacks the permission '${shown(action)}'`;
  }
}

function covers(right: Action, action: Action): boolean {
  if (right === 'all' || right === action) return true;
  if (right.endsWith('*')) return action.startsWith(right.slice(0, -1));
  return !right.includes(':') && action.startsWith(`${right}:`);
}

const shown = (text: string) => printable(text.slice(0, 100));
