import { ownName, resources } from '../agent/state.js';
import { count } from '../format/words.js';
import { roundTripColumn } from '../map/distances.js';
import { urgency } from '../model/marks.js';
import { type Member, members, membersByName, releasesText } from '../model/members.js';
import { roleKey, siteKey, tagOf } from '../model/tags.js';
import type { Column } from '../parts/member-table.js';
import { Ago } from '../parts/text.js';

/** The columns of the overview, without those that would be empty in this cluster. */
export function nodeColumns(): readonly Column[] {
  const role = roleKey.value;
  const site = siteKey.value;
  return [
    role !== undefined && textColumn('role', 'Role', (member) => tagOf(member, role) ?? ''),
    site !== undefined && textColumn('site', 'Site', (member) => tagOf(member, site) ?? ''),
    resources.value.length > 0 && textColumn('release', 'Release', releasesText),
    health,
    members.value.some((member) => member.load) && load,
    roundTripColumn(membersByName.value.get(ownName.value)),
  ].filter((column) => column !== false);
}

const dash = <span class="quiet">–</span>;

function textColumn(id: string, title: string, value: (member: Member) => string): Column {
  return { id, title, value, cell: (member) => value(member) || dash };
}

const health: Column = {
  id: 'health',
  title: 'Health',
  descends: true,
  value: ({ mark }) => urgency(mark),
  cell({ status, mark, since, troubles }) {
    if (status !== 'alive')
      return (
        <span class={status === 'failed' ? 'failed' : 'quiet'}>
          {status}
          <Ago at={since} />
        </span>
      );
    return <span class={mark === 'up' ? 'quiet' : mark}>{troubles.join(', ') || mark}</span>;
  },
};

const load: Column = {
  id: 'load',
  title: 'Load',
  descends: true,
  value: (member) => (member.load?.[0] ?? -1) / (member.cores ?? 1),
  cell({ load: [value] = [], cores, status }) {
    if (value === undefined || !cores || status !== 'alive') return dash;
    return (
      <>
        <span class="meter" title={`${value.toFixed(2)} on ${count(cores, 'core')}`}>
          <i
            class={value > 0.9 * cores ? 'problem' : ''}
            style={{ width: `${(100 * value) / cores}%` }}
          />
        </span>
        <span>{value.toFixed(2)}</span>
      </>
    );
  },
};
