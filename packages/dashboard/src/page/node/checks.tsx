import type { Check, Problem } from '../../api/schemas.js';
import { latency, percent, sentence } from '../format/words.js';
import { Marked } from '../parts/marks.js';
import { NodeMinutes } from '../parts/minutes.js';
import { Ago, Section, ServiceLink } from '../parts/text.js';

const checkMarks = { up: 'up', down: 'problem', starting: 'updating', unknown: 'hollow' } as const;

/** Lists a node's warnings. */
export function Warnings({ problems }: { problems: readonly Problem[] }) {
  const warnings = problems.filter(({ kind }) => kind === 'warning');
  if (warnings.length === 0) return null;
  return (
    <Section title="Warnings">
      <ul class="checks">
        {warnings.map(({ name, reason, since }) => (
          <li key={name}>
            <Marked mark="problem">
              <b>{name}</b>
            </Marked>
            <span class="quiet">
              raised
              <Ago at={since} />
            </span>
            {reason && <p class="quiet">{sentence(reason)}</p>}
          </li>
        ))}
      </ul>
    </Section>
  );
}

/** `at` is when the node reported its checks. */
export function Checks({ checks, at }: { checks: readonly Check[]; at: number }) {
  const downFirst = checks.toSorted(
    (a, b) => Number(b.state === 'down') - Number(a.state === 'down'),
  );
  return (
    <Section title="Health checks, last hour">
      {checks.length === 0 ? (
        <p class="quiet">No plugin on this node reports service health.</p>
      ) : (
        <div class="stack">
          <ul class="checks">
            {downFirst.map((check) => (
              <Row key={check.name} check={check} at={at} />
            ))}
          </ul>
          <p class="hint">
            One bar per minute. Tall bars mark failures; gray bars mean no check ran.
          </p>
        </div>
      )}
    </Section>
  );
}

function Row({ check, at }: { check: Check; at: number }) {
  const { name, state, forMs, reason, responseMs, day, lastHour } = check;
  const availability = day === undefined ? '' : `, ${percent(day)} over 24 hours`;
  const speed = responseMs === undefined ? '' : `, responds in ${latency(responseMs)}`;
  const texts = { up: `up${availability}${speed}`, starting: 'starting', unknown: 'no result yet' };
  return (
    <li>
      <Marked mark={checkMarks[state]}>
        <b>
          <ServiceLink name={name} />
        </b>
      </Marked>
      {state === 'down' ? (
        <span class="problem">
          went down
          <Ago at={forMs === undefined ? undefined : at - forMs} />
        </span>
      ) : (
        <span class="quiet">{texts[state]}</span>
      )}
      {reason && (state === 'down' || lastHour.includes('0')) && (
        <p class="quiet">
          {state !== 'down' && 'Last failure: '}
          {reason}
        </p>
      )}
      <NodeMinutes results={lastHour} />
    </li>
  );
}
