import type { Service, ServiceDetail } from '../../api/schemas.js';
import { latency, percent } from '../format/words.js';
import { type Member, membersByName } from '../model/members.js';
import { instanceLooks, isOutageCause } from '../model/services.js';
import { type Column, dash, MemberTable } from '../parts/member-table.js';
import { NodeMinutes } from '../parts/minutes.js';
import { Ago, MaintenanceText } from '../parts/text.js';

/** Lists a service's nodes, worst first, each marked with the service's state on that node. */
export function ServiceNodes({ service, checks }: { service: Service } & ServiceDetail) {
  const instances = new Map(service.nodes.map((instance) => [instance.node, instance]));
  const checksByNode = new Map(checks.map((check) => [check.node, check]));
  const checkOf = ({ name }: Member) => checksByNode.get(name);
  const versionOf = ({ name }: Member) => instances.get(name)?.version ?? '';
  const rows = service.nodes.flatMap((instance): Member[] => {
    const member = membersByName.value.get(instance.node);
    const mark = isOutageCause({ service, instance })
      ? 'outage'
      : instanceLooks[instance.state].mark;
    return member ? [{ ...member, mark }] : [];
  });

  const state: Column = {
    id: 'health',
    title: 'State',
    value: ({ name }) => instances.get(name)?.state ?? '',
    cell({ name, mark, maintenance }) {
      const { state, sinceMs } = instances.get(name) as Service['nodes'][number];
      const { word, color } = instanceLooks[state];
      const isBroken = state === 'down' || state === 'offline';
      return (
        <span class={mark === 'outage' ? 'failed' : color}>
          {maintenance ? (
            <MaintenanceText maintenance={maintenance} />
          ) : isBroken ? (
            `went ${word}`
          ) : (
            word
          )}
          {isBroken && <Ago at={sinceMs} />}
        </span>
      );
    },
  };
  const version: Column = {
    id: 'version',
    title: 'Version',
    value: versionOf,
    cell: (member) => versionOf(member) || dash,
  };
  const lastHour: Column = {
    id: 'hour',
    title: 'Last hour',
    sortsDescending: true,
    value: (member) => checkOf(member)?.lastHour.replace(/[^0]/g, '').length ?? 0,
    cell(member) {
      const check = checkOf(member);
      return check ? <NodeMinutes results={check.lastHour} /> : dash;
    },
  };
  const availability: Column = {
    id: 'availability',
    title: '24 hours',
    value: (member) => checkOf(member)?.day ?? Infinity,
    cell(member) {
      const day = checkOf(member)?.day;
      return day === undefined ? dash : percent(day);
    },
  };
  const response: Column = {
    id: 'response',
    title: 'Response',
    sortsDescending: true,
    value: (member) => checkOf(member)?.responseMs ?? -1,
    cell: (member) => latency(checkOf(member)?.responseMs),
  };
  const columns = [
    state,
    ...(service.versions.length > 0 ? [version] : []),
    lastHour,
    availability,
    response,
  ];
  return <MemberTable label={`Nodes of ${service.name}`} members={rows} columns={columns} />;
}
