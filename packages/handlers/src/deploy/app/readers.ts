// Decides who may read an app's releases. See docs/reference/app-runtime.md, "Who can read a release".

import { z } from '@tserf/agent/plugin';

/** The values of `readable_by` that are not the name of a group. */
export const everyone = 'everyone';
const onlyApp = 'app';

export const readersSchema = z
  .string()
  .regex(/^[A-Za-z_][\w.-]{0,31}$/, `must be ${everyone}, ${onlyApp} or the name of a group`);

/**
 * What applies without `readable_by`. An app is `public` until it gets its first secret, and
 * `private` from then on. It is `undecided` if it was first deployed by a version of tserf that made
 * all releases public, because a web server may rely on that.
 */
export const privacySchema = z.enum(['public', 'private', 'undecided']);

export type Privacy = z.output<typeof privacySchema>;

interface ReaderSettings {
  readonly readable_by?: string | undefined;
  readonly privacy: Privacy;
}

export function nextPrivacy(privacy: Privacy, secrets: Readonly<Record<string, string>>): Privacy {
  return privacy === 'public' && Object.keys(secrets).length > 0 ? 'private' : privacy;
}

/** The privacy with which a node starts, given that of the nodes that already run the app. */
export function inheritedPrivacy(others: readonly Privacy[]): Privacy {
  return others.length > 0 && others.every((each) => each === 'undecided') ? 'undecided' : 'public';
}

/** Undefined if a release keeps the mode that its installation and its build have given it. */
export function readersOf({ readable_by, privacy }: ReaderSettings): string | undefined {
  return readable_by ?? (privacy === 'private' ? onlyApp : undefined);
}

/** The readers to go back to after a change that may have set others. */
export function restoredReaders(kept: ReaderSettings, undone: ReaderSettings): string | undefined {
  return readersOf(kept) === readersOf(undone) ? undefined : (readersOf(kept) ?? everyone);
}

export function groupOf(readers: string): string | undefined {
  return readers === everyone || readers === onlyApp ? undefined : readers;
}

/** Tells the operator when releases become private without having been asked to. */
export function privacyRemark(
  next: ReaderSettings,
  active: ReaderSettings | undefined,
): string | undefined {
  if (next.readable_by !== undefined || next.privacy !== 'private') return undefined;
  if (active !== undefined && readersOf(active) === onlyApp) return undefined;
  return "other users can't read its releases, because it has secrets (if a web server or a service needs to, name its group in 'readable_by')";
}

export function undecidedText(app: string): string {
  return `${app} has secrets, and every user can read its releases: set 'readable_by' to ${onlyApp}, to its web server's group or to ${everyone}, and restart it`;
}
