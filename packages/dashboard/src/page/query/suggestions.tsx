import { entries, useHistory } from '../agent/history.js';
import { count } from '../format/words.js';
import { liveMembers } from '../model/members.js';
import { Button } from '../parts/controls.js';
import { Ago } from '../parts/text.js';

interface Props {
  readonly kind: 'query' | 'event';
  readonly onPick: (name: string) => void;
}

/**
 * Suggests names to send, based on the queries that handlers listen for and the names in the
 * timeline.
 */
export function Suggestions({ kind, onPick }: Props) {
  const missing = useHistory({ kind });
  const handled = Map.groupBy(
    kind === 'query' ? liveMembers.value.flatMap(({ queries = [] }) => queries) : [],
    (name) => name,
  );
  const seen = Map.groupBy(
    entries.value.filter((entry) => entry.kind === kind && entry.name),
    ({ name = '' }) => name,
  );
  const names = [...new Set([...handled.keys(), ...seen.keys()])].slice(0, 15);
  if (names.length === 0) {
    return (
      <p class="quiet">
        {missing ??
          `This agent has not recorded any ${kind} yet. Each node that receives one runs its matching handlers.`}
      </p>
    );
  }
  return (
    <section>
      <h2>{kind === 'query' ? 'Available queries' : 'Previously sent events'}</h2>
      <table class="table">
        <thead>
          <tr>
            <th>Name</th>
            <th>About</th>
          </tr>
        </thead>
        <tbody>
          {names.map((name) => (
            <tr key={name}>
              <td>
                <Button look="link" onClick={() => onPick(name)}>
                  <b>{name}</b>
                </Button>
              </td>
              <td class="quiet">
                {handled.has(name) ? (
                  `Handled on ${count(handled.get(name)?.length ?? 0)}`
                ) : (
                  <>
                    Last sent
                    <Ago at={seen.get(name)?.[0]?.at} />
                  </>
                )}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}
