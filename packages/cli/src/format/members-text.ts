import type { MemberRecord } from '@tserf/client';
import { showValue } from '@tserf/command';
import { formatTags, sortedByName } from '@tserf/command/experimental';
import { joinHostPort } from '@tserf/core/internal';
import { formatColumns, trimSpace } from './serf-columns.js';

/**
 * Formats members in columns, one per line, sorted by name and without a trailing newline
 * (protocol/command-line §4.7).
 */
export function formatMembersText(members: readonly MemberRecord[], detailed: boolean): string {
  const lines = sortedByName(members).map((member) => {
    const fields = [
      member.name,
      joinHostPort(member.address, member.port),
      member.status,
      formatTags(member.tags),
    ];
    if (detailed) {
      const { delegateCurrent, delegateMin, delegateMax } = member.versions;
      fields.push(
        `Protocol Version: ${delegateCurrent}`,
        `Available Protocol Range: [${delegateMin}, ${delegateMax}]`,
      );
    }
    // Escape first, so that column widths are computed correctly.
    return fields.map(showValue).join('|');
  });
  return trimSpace(formatColumns(lines));
}
