import type { Handler } from '../../api/schemas.js';
import { figure, sentence } from '../format/words.js';
import { Marked } from '../parts/marks.js';
import { Ago, Output, Section } from '../parts/text.js';

/** Whether a handler currently has a problem. An error is cleared by a later success. */
const isTroubled = ({ state, problem, lastErrorAt, lastResultAt = 0 }: Handler) =>
  state === 'hung' ||
  problem !== undefined ||
  (lastErrorAt !== undefined && lastErrorAt >= lastResultAt);

export function Handlers({ handlers }: { handlers: readonly Handler[] }) {
  if (handlers.length === 0)
    return (
      <Section title="Handlers">
        <p class="quiet">This node has no handlers.</p>
      </Section>
    );
  const sorted = handlers.toSorted((a, b) => Number(isTroubled(b)) - Number(isTroubled(a)));
  return (
    <Section title="Handlers">
      <table class="table">
        <thead>
          <tr>
            <th>Handler</th>
            <th>State</th>
            <th class="number">Succeeded</th>
            <th class="number">Failed</th>
          </tr>
        </thead>
        <tbody>
          {sorted.map((handler) => (
            <Row key={handler.name} handler={handler} />
          ))}
        </tbody>
      </table>
      {sorted
        .filter(({ problem, lastError }) => problem || lastError)
        .map(({ name, problem, lastError, lastErrorAt }) => (
          <div key={name} class="stack report">
            <h3>
              {name}{' '}
              {lastError ? (
                <>
                  failed
                  <Ago at={lastErrorAt} />
                </>
              ) : (
                'has a problem'
              )}
            </h3>
            {problem && <p>{sentence(problem)}</p>}
            {lastError && <Output>{lastError}</Output>}
          </div>
        ))}
    </Section>
  );
}

function Row({ handler }: { handler: Handler }) {
  const { name, state, waiting, dropped, succeeded } = handler;
  const failures = handler.failed + handler.timedOut;
  return (
    <tr>
      <td>
        <Marked mark={isTroubled(handler) ? 'problem' : 'up'}>{name}</Marked>
      </td>
      <td class="quiet">
        {state}
        {waiting > 0 && `, ${figure(waiting)} waiting`}
        {dropped > 0 && `, ${figure(dropped)} dropped`}
      </td>
      <td class="number">{figure(succeeded)}</td>
      <td class={failures > 0 ? 'number problem' : 'number'}>{figure(failures)}</td>
    </tr>
  );
}
