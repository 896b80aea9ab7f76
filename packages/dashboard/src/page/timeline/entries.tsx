import type { Entry } from '../../api/schemas.js';
import { entries, useHistory } from '../agent/history.js';
import { now } from '../agent/state.js';
import { clock, date, exactTime, figure } from '../format/words.js';
import { storyOf } from '../model/entries.js';
import { Marked } from '../parts/marks.js';
import { Ago, Fact, NodeLinks, Output } from '../parts/text.js';

/** Renders an entry's mark and description, with links to its nodes. */
export function Story({ entry }: { entry: Entry }) {
  const [mark, ...parts] = storyOf(entry);
  return (
    <Marked mark={mark}>
      {parts.map((part) =>
        typeof part === 'string' ? part : <NodeLinks key="nodes" names={part} />,
      )}
    </Marked>
  );
}

export function Details({ entry }: { entry: Entry }) {
  const { at, by, nodes, nodeCount = nodes.length, facts, output } = entry;
  return (
    <div class="stack details">
      <dl>
        <Fact name="When">
          {exactTime(at)},<Ago at={at} />
        </Fact>
        {by && <Fact name="By">{by}</Fact>}
        {nodes.length > 0 && (
          <Fact name={nodes.length === 1 ? 'Node' : 'Nodes'}>
            <NodeLinks names={nodes} />
            {nodeCount > nodes.length && ` (the first ${nodes.length} of ${figure(nodeCount)})`}
          </Fact>
        )}
        {Object.entries(facts).map(([name, text]) => (
          <Fact key={name} name={name}>
            {text || <span class="quiet">empty</span>}
          </Fact>
        ))}

        {output && (
          <Fact name="Payload">
            <Output>{output}</Output>
          </Fact>
        )}
      </dl>
    </div>
  );
}

const latestCount = 6;

/** Shows the most recent entries for the cluster, a node or a service. */
export function Latest({ node, service }: { node?: string; service?: string }) {
  // Fetch extra entries, because the text search also matches unrelated ones.
  const search = service ? { text: service, limit: '100' } : { limit: String(latestCount) };
  // A rollout changes the tags of each node several times.
  const without = node ? '' : 'tags';
  const missing = useHistory({ ...search, without, ...(node && { node }) });
  const shown = entries.value
    .filter(({ type }) => type !== without)
    .filter(({ nodes }) => !node || nodes.includes(node))
    .filter(({ name }) => !service || name === service)
    .slice(0, latestCount);
  if (shown.length === 0) return <p class="quiet">{missing ?? 'Nothing has been recorded.'}</p>;
  return (
    <ul class="latest">
      {shown.map((entry) => (
        <li key={entry.id}>
          <span class="quiet">
            {date(entry.at) === date(now.value) ? clock(entry.at) : date(entry.at).slice(4)}
          </span>
          <Story entry={entry} />
        </li>
      ))}
    </ul>
  );
}
