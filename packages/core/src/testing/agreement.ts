import { isDeepStrictEqual } from 'node:util';
import type { SerfMember } from '../serf/member.js';

/** What a running member knows. */
export interface View {
  readonly local: SerfMember;
  member(name: string): SerfMember | undefined;
}

/**
 * - `gone`: the viewer still counts on a member that has stopped, or that it can't reach.
 * - `missing`: it doesn't know that a member is there.
 * - `outdated`: it has an older status or older tags.
 */
export interface Disagreement {
  readonly type: 'gone' | 'missing' | 'outdated';
  readonly viewer: string;
  readonly subject: string;
}

/**
 * Compares what each running member knows with what is the case.
 *
 * @param stopped The members that have run earlier.
 */
export function disagreementsOf(
  running: readonly View[],
  stopped: readonly string[],
  canReach: (one: string, other: string) => boolean,
): Disagreement[] {
  // A member that is leaving no longer keeps its list up to date.
  const viewers = running.filter(({ local }) => local.status === 'alive');
  const subjects = [
    ...running.map(({ local }) => ({ name: local.name, actual: local })),
    ...stopped.map((name) => ({ name, actual: undefined })),
  ];
  return viewers.flatMap((view) =>
    subjects.flatMap(({ name: subject, actual }) => {
      const viewer = view.local.name;
      const type = differenceOf(
        view.member(subject),
        canReach(viewer, subject) ? actual : undefined,
      );
      return type === undefined ? [] : [{ type, viewer, subject }];
    }),
  );
}

function differenceOf(
  listed: SerfMember | undefined,
  actual: SerfMember | undefined,
): Disagreement['type'] | undefined {
  if (actual === undefined)
    return listed?.status === 'alive' || listed?.status === 'leaving' ? 'gone' : undefined;
  if (actual.status !== 'alive') return listed?.status === 'alive' ? 'outdated' : undefined;
  if (listed?.status !== 'alive') return 'missing';
  // The member has restarted before its end was noticed.
  if (listed.port !== actual.port) return 'gone';
  return isDeepStrictEqual({ ...listed.tags }, { ...actual.tags }) ? undefined : 'outdated';
}

export function disagreementText({ type, viewer, subject }: Disagreement): string {
  if (type === 'gone') return `'${viewer}' still lists '${subject}'`;
  if (type === 'missing') return `'${viewer}' doesn't list '${subject}' as alive`;
  return `'${viewer}' has an earlier status or earlier tags of '${subject}'`;
}
