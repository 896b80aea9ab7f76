import { ownName } from '../agent/state.js';
import { setParameter } from '../browser/route.js';
import { failed, living, type Member, roundTripMs } from '../model/members.js';
import { latency } from '../model/words.js';
import { Button } from '../parts/controls.js';
import { type Column, MemberTable } from '../parts/member-table.js';
import { Section } from '../parts/text.js';
import { spread } from './spread.js';

/** The figures of the map as a table: failed nodes, then the nearest. */
export function Distances({ centre }: { centre: Member }) {
  const nearestFirst = living.value
    .filter((member) => member !== centre)
    .map((member) => ({ member, ms: roundTripMs(centre, member) ?? Infinity }))
    .sort((a, b) => a.ms - b.ms)
    .map(({ member }) => member);
  const back = (
    <Button look="link" onClick={() => setParameter('from', '')}>
      Back to {ownName.value}
    </Button>
  );
  return (
    <Section title={`Distance from ${centre.name}`} extra={centre.name !== ownName.value && back}>
      <MemberTable
        label="Distances"
        members={[...failed.value, ...nearestFirst]}
        columns={[roundTripColumn(centre), confirmation]}
      />
    </Section>
  );
}

export function roundTripColumn(from: Member | undefined): Column {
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
      <span class="failed">failed</span>
    ) : (
      latency(spread.value?.confirmedMs.get(name))
    ),
};
