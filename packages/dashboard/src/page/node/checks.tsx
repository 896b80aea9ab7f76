import type { Check } from '../../api/schemas.js';
import { Marked } from '../parts/marks.js';
import { Ago, Section } from '../parts/text.js';

const checkMarks = { up: 'up', down: 'failed', unknown: 'hollow' } as const;

export function Checks({ checks }: { checks: readonly Check[] }) {
  const downFirst = checks.toSorted(
    (a, b) => Number(b.state === 'down') - Number(a.state === 'down'),
  );
  return (
    <Section title="Health checks, last hour">
      {checks.length === 0 ? (
        <p class="quiet">
          This node checks no services. The plugin <code>@tserf/handlers/uptime</code> can do that.
        </p>
      ) : (
        <div class="stack">
          <ul class="checks">
            {downFirst.map((check) => (
              <Row key={check.name} {...check} />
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

function Row({ name, state, since, reason, day, minutes }: Check) {
  const failures = minutes.filter((result) => result === 0).length;
  const checked = minutes.filter((result) => result !== null).length;
  // Rounded down: 100 % means no failure at all.
  const availability =
    day === undefined ? '' : `, ${Math.floor(day * 1_000) / 10} % of the last day`;
  return (
    <li>
      <Marked mark={checkMarks[state]}>
        <b>{name}</b>
      </Marked>
      {state === 'down' ? (
        <span class="failed">
          went down
          <Ago at={since} />
        </span>
      ) : (
        <span class="quiet">{state === 'up' ? `up${availability}` : 'no result yet'}</span>
      )}
      {reason && (state === 'down' || failures > 0) && (
        <p class="quiet">
          {state !== 'down' && 'Last failure: '}
          {reason}
        </p>
      )}
      <p class="minutes" role="img" aria-label={`Failed in ${failures} of ${checked} minutes`}>
        {minutes.map((result, minute) => (
          <i key={minute} class={result === null ? 'hollow' : ['failed', 'up'][result]} />
        ))}
      </p>
    </li>
  );
}
