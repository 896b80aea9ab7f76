import { titleLimit } from './history.js';
import type { Version } from './spec.js';

/** The fields needed to describe a change to a resource. */
export interface ChangeSummary {
  readonly resource: string;
  readonly content?: Version['content'] | undefined;
}

/**
 * Configures auxiliary resources, which are named `OWNER/NAME` and support the resource `OWNER`,
 * the way secrets support an app. `status` and the dashboard do not list them, but attribute their
 * problems to the owner.
 */
export interface Auxiliaries {
  /**
   * The command that manages the auxiliary resources, as in `tserf COMMAND`. It requires the role
   * `COMMAND.OWNER/NAME@tserf`, and its events are `COMMAND-succeeded` and `COMMAND-failed`.
   */
  readonly command: string;
  /**
   * Returns the text that follows the command in the history and in events, such as `set shop
   * TOKEN`. The name and the content have not been validated.
   */
  describe(change: ChangeSummary): string;
  /**
   * Whether nodes that join later have no use for a resource's current version. `status` then
   * doesn't warn that they would reject its signer.
   */
  isOnlyForCurrentNodes?(resource: string): boolean;
}

interface Kind {
  readonly auxiliaries?: Auxiliaries | undefined;
}

/** Returns the owner of an auxiliary resource, or undefined for any other resource. */
export function ownerOf({ auxiliaries }: Kind, resource: string): string | undefined {
  return auxiliaries && /^([^/]+)\//.exec(resource)?.[1];
}

/** Returns the owner that the rollout of a spec restarts, if any. */
export function restartedOwner(
  kind: Kind,
  spec: { readonly resource: string; readonly restartsOwner?: boolean | undefined },
): string | undefined {
  return spec.restartsOwner ? ownerOf(kind, spec.resource) : undefined;
}

/** Returns the history `title` for an auxiliary resource, or undefined for any other resource. */
export function auxiliaryTitle(kind: Kind, change: ChangeSummary): string | undefined {
  const { auxiliaries } = kind;
  if (auxiliaries === undefined || ownerOf(kind, change.resource) === undefined) return undefined;
  return `${auxiliaries.command} ${auxiliaries.describe(change)}`.slice(0, titleLimit);
}
