import type { Problem, Service } from '../../api/schemas.js';
import { latency, sentence } from '../format/words.js';
import { Marked } from '../parts/marks.js';
import { Ago, Section } from '../parts/text.js';

const checkMarks = { up: 'up', down: 'failed', unknown: 'hollow' } as const;

const minuteLooks: Readonly<Record<string, string>> = { '1': 'up', '0': 'failed', '-': 'hollow' };

/** The warnings among the problems of a node. */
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

/** `at` is when the node reported its services. */
export function Checks({ services, at }: { services: readonly Service[]; at: number }) {
  const downFirst = services.toSorted(
    (a, b) => Number(b.state === 'down') - Number(a.state === 'down'),
  );
  return (
    <Section title="Health checks, last hour">
      {services.length === 0 ? (
        <p class="quiet">No plugin on this node reports the health of a service.</p>
      ) : (
        <div class="stack">
          <ul class="checks">
            {downFirst.map((service) => (
              <Row key={service.name} service={service} at={at} />
            ))}
          </ul>
          <p class="hint">
            One bar for each minute. Tall bars are failures, hollow ones had no check.
          </p>
        </div>
      )}
    </Section>
  );
}

function Row({ service, at }: { service: Service; at: number }) {
  const { name, state, forMs, reason, responseMs, day, lastHour } = service;
  const minutes = [...lastHour];
  const failures = minutes.filter((result) => result === '0').length;
  const checked = minutes.filter((result) => result !== '-').length;
  // Rounded down: 100 % means no failure at all.
  const availability =
    day === undefined ? '' : `, ${Math.floor(day * 1_000) / 10} % of the last day`;
  const speed = responseMs === undefined ? '' : `, responds in ${latency(responseMs)}`;
  return (
    <li>
      <Marked mark={checkMarks[state]}>
        <b>{name}</b>
      </Marked>
      {state === 'down' ? (
        <span class="failed">
          went down
          <Ago at={forMs === undefined ? undefined : at - forMs} />
        </span>
      ) : (
        <span class="quiet">{state === 'up' ? `up${availability}${speed}` : 'no result yet'}</span>
      )}
      {reason && (state === 'down' || failures > 0) && (
        <p class="quiet">
          {state !== 'down' && 'Last failure: '}
          {reason}
        </p>
      )}
      <p class="minutes" role="img" aria-label={`Failed in ${failures} of ${checked} minutes`}>
        {minutes.map((result, minute) => (
          <i key={minute} class={minuteLooks[result]} />
        ))}
      </p>
    </li>
  );
}
