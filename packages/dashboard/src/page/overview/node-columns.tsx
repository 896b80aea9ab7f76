import { services } from '../agent/state.js';
import { count, usageText } from '../format/words.js';
import { urgency } from '../model/marks.js';
import { hasMixedVersions, type Member, members, servicesText } from '../model/members.js';
import { instanceLooks } from '../model/services.js';
import { roleKey, siteKey, tagOf } from '../model/tags.js';
import { type Column, dash } from '../parts/member-table.js';
import { Ago, MaintenanceText } from '../parts/text.js';

/** Returns the overview's columns, omitting those that would be empty in this cluster. */
export function nodeColumns(): readonly Column[] {
  const role = roleKey.value;
  const site = siteKey.value;
  const isReported = (field: 'load' | 'memory' | 'disk') =>
    members.value.some((member) => member[field]);
  return [
    role !== undefined && textColumn('role', 'Role', (member) => tagOf(member, role) ?? ''),
    site !== undefined && textColumn('site', 'Site', (member) => tagOf(member, site) ?? ''),
    services.value.length > 0 && textColumn('runs', 'Services', servicesText),
    hasMixedVersions.value && textColumn('tserf', 'tserf', (member) => member.tserfVersion ?? ''),
    health,
    isReported('load') && load,
    isReported('memory') && usageColumn('memory', 'Memory'),
    isReported('disk') && usageColumn('disk', 'Disk'),
  ].filter((column) => column !== false);
}

function textColumn(id: string, title: string, value: (member: Member) => string): Column {
  return { id, title, value, cell: (member) => value(member) || dash };
}

const health: Column = {
  id: 'health',
  title: 'State',
  sortsDescending: true,
  value: ({ mark }) => urgency(mark),
  cell: (member) => <span class={colorOf(member)}>{stateText(member)}</span>,
};

function colorOf({ mark }: Member): string {
  if (mark === 'outage') return 'failed';
  if (mark === 'paused' || mark === 'updating') return 'updating';
  return mark === 'up' || mark === 'hollow' ? 'quiet' : 'problem';
}

function stateText({
  condition,
  status,
  since,
  isOverdue,
  maintenance,
  troubles,
  instances,
}: Member) {
  if (maintenance) return <MaintenanceText maintenance={maintenance} />;
  if (condition === 'removed') return status === 'left' ? 'left' : 'removed';
  if (condition === 'failed' || condition === 'stopped')
    return (
      <>
        {condition === 'failed' ? 'failed' : 'shut down'}
        <Ago at={since} />
        {isOverdue && ', overdue'}
      </>
    );
  const outOfPool = instances
    .filter(({ instance }) => instance.state === 'drained' || instance.state === 'starting')
    .map(({ service, instance }) => `${service.name} is ${instanceLooks[instance.state].word}`);
  return [...troubles, ...outOfPool].join(', ') || condition;
}

const load: Column = {
  id: 'load',
  title: 'Load',
  sortsDescending: true,
  value: (member) => (member.load?.[0] ?? -1) / (member.cores ?? 1),
  cell({ load: [value] = [], cores, status }) {
    if (value === undefined || !cores || status !== 'alive') return dash;
    const text = value.toFixed(2);
    return meter(value / cores, text, `${text} on ${count(cores, 'core')}`);
  },
};

function usageColumn(id: 'memory' | 'disk', title: string): Column {
  const shareOf = ({ [id]: usage }: Member) => (usage?.total ? usage.used / usage.total : -1);
  return {
    id,
    title,
    sortsDescending: true,
    value: shareOf,
    cell(member) {
      const usage = member[id];
      const share = shareOf(member);
      if (!usage || share < 0) return dash;
      return meter(share, `${Math.round(100 * share)}\u00a0%`, usageText(usage));
    },
  };
}

function meter(share: number, text: string, title: string) {
  return (
    <>
      <span class="meter" title={title}>
        <i class={share > 0.9 ? 'problem' : ''} style={{ width: `${100 * share}%` }} />
      </span>
      <span>{text}</span>
    </>
  );
}
