import { entries, useHistory } from '../agent/history.js';
import { liveMembers } from '../model/members.js';
import { Button } from '../parts/controls.js';
import { Ago } from '../parts/text.js';

/** The queries that the plugin `uptime` answers. They change nothing. */
const ofUptime = Object.entries({
  load: 'How busy the processors are',
  memory: 'How much memory is used',
  disk: 'How full the disk is',
  uptime: 'How long the machine has been running',
  versions: 'The versions of the system, Node.js and tserf',
});

interface Props {
  readonly kind: 'query' | 'event';
  readonly onPick: (name: string, isHarmless: boolean) => void;
}

/** What can be sent: the queries of `uptime`, and the names in the history. */
export function Suggestions({ kind, onPick }: Props) {
  const missing = useHistory({ kind });
  const known = new Map(
    kind === 'query' && liveMembers.value.some(({ load }) => load) ? ofUptime : [],
  );
  const seen = Map.groupBy(
    entries.value.filter((entry) => entry.kind === kind && entry.name),
    ({ name = '' }) => name,
  );
  const names = [...new Set([...known.keys(), ...seen.keys()])].slice(0, 15);
  if (names.length === 0) {
    return (
      <p class="quiet">
        {missing ??
          `This agent has recorded no ${kind} yet. Each node that receives one runs its handlers for that name.`}
      </p>
    );
  }
  return (
    <section>
      <h2>{kind === 'query' ? 'What your nodes can tell you' : 'Events that were sent before'}</h2>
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
                <Button look="link" onClick={() => onPick(name, known.has(name))}>
                  <b>{name}</b>
                </Button>
              </td>
              <td class="quiet">
                {known.get(name) ?? (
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
