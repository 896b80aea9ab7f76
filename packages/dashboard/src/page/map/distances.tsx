import { ownName } from '../agent/state.js';
import { setParameter } from '../browser/route.js';
import { latency } from '../format/words.js';
import { failed, liveMembers, type Member, roundTripMs } from '../model/members.js';
import { Button } from '../parts/controls.js';
import { type Column, MemberTable } from '../parts/member-table.js';
import { Section } from '../parts/text.js';
import { spread } from './spread.js';

/** The map's data as a table, with failed nodes first and the rest by distance. */
export function Distances({ center }: { center: Member }) {
  const nearestFirst = liveMembers.value
    .filter((member) => member !== center)
    .map((member) => ({ member, ms: roundTripMs(center, member) ?? Infinity }))
    .sort((a, b) => a.ms - b.ms)
    .map(({ member }) => member);
  const back = (
    <Button look="link" onClick={() => setParameter('from', '')}>
      Back to {ownName.value}
    </Button>
  );
  return (
    <Section title={`Distance from ${center.name}`} extra={center.name !== ownName.value && back}>
      <MemberTable
        label="Distances"
        members={[...failed.value, ...nearestFirst]}
        columns={[roundTripColumn(center), confirmation]}
      />
    </Section>
  );
}

function roundTripColumn(from: Member): Column {
  const msTo = (member: Member) =>
    member.status === 'alive' ? roundTripMs(from, member) : undefined;
  return {
    id: 'round-trip',
    title: 'Round trip',
    value: (member) => (member === from ? 0 : (msTo(member) ?? Infinity)),
    cell: (member) => (member === from ? 'here' : latency(msTo(member))),
  };
}

const confirmation: Column = {
  id: 'confirmation',
  title: 'Confirmed',
  value: ({ name }) => spread.value?.confirmedMs.get(name) ?? Infinity,
  cell: ({ name, status }) =>
    status === 'failed' ? (
      <span class="problem">failed</span>
    ) : (
      latency(spread.value?.confirmedMs.get(name))
    ),
};
