import { type HistoryEntry, titleLimit } from './history.js';

/** A change of a resource, as far as its description needs it. */
export type ChangeSummary = Pick<HistoryEntry, 'resource' | 'version' | 'action'>;

/**
 * Resources named `OWNER/NAME` that support the resource `OWNER`, as secrets support an app. `status` and the dashboard do not list them,
 * but show their problems as those of the owner. They overlap their owner and each other: see `RolloutFunctions.overlaps`.
 */
export interface Auxiliaries {
  /** `tserf COMMAND` manages them with the role `COMMAND.OWNER/NAME@tserf`. The events are `COMMAND-succeeded` and `COMMAND-failed`. */
  readonly command: string;
  /** What follows the command in the history and in events, such as `set shop TOKEN`. The names have not been validated. */
  describe(change: ChangeSummary): string;
}

interface Kind {
  readonly auxiliaries?: Auxiliaries | undefined;
}

/** Undefined unless the resource is an auxiliary one. */
export function ownerOf({ auxiliaries }: Kind, resource: string): string | undefined {
  return auxiliaries && /^([^/]+)\//.exec(resource)?.[1];
}

/** The `title` of a history entry. Undefined unless the resource is an auxiliary one. */
export function auxiliaryTitle(kind: Kind, change: ChangeSummary): string | undefined {
  const { auxiliaries } = kind;
  if (auxiliaries === undefined || ownerOf(kind, change.resource) === undefined) return undefined;
  return `${auxiliaries.command} ${auxiliaries.describe(change)}`.slice(0, titleLimit);
}
