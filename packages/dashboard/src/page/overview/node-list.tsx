import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { parameter, setParameter } from '../browser/route.js';
import { useWidth } from '../browser/width.js';
import { count, figure } from '../format/words.js';
import { filterFor, filterOf, memberHas } from '../model/filter.js';
import { type MarkName, urgentFirst } from '../model/marks.js';
import { type Member, members } from '../model/members.js';
import { roleKey, siteKey, tagKeys, tagOf } from '../model/tags.js';
import { type Cell, Cells, SampleCell } from '../parts/cells.js';
import { Button, Choice, FilterField } from '../parts/controls.js';
import { MemberTable } from '../parts/member-table.js';
import { nodeColumns } from './node-columns.js';

const legendEntries: readonly (readonly [MarkName, string])[] = [
  ['up', 'up'],
  ['updating', 'updating'],
  ['paused', 'drained or in maintenance'],
  ['problem', 'problem'],
  ['stopped', 'shut down'],
  ['failed', 'failed'],
  ['outage', 'part of an outage'],
  ['hollow', 'removed'],
];

/** Agents set these themselves, so they would regroup the nodes with every fault or deploy. */
const agentTags = ['down', 'drain', 'maintenance', 'unfit', 'ports'];

/** Shows all nodes both as a compact grid and as a table, with a shared filter. */
export function NodeList() {
  const all = members.value;
  const filter = parameter('q');
  const shown = all.filter(filterOf(filter, memberHas)).sort(urgentFirst);
  const keys = tagKeys.value;
  const firstKey = keys.find((key) => !agentTags.includes(key));
  const tag = [parameter('by'), roleKey.value, siteKey.value, firstKey].find(
    (key) => key && keys.includes(key),
  );
  const legend = legendEntries.filter(([mark]) => all.some((member) => member.mark === mark));
  return (
    <div class="node-list">
      <div class="toolbar">
        <FilterField label="Filter nodes" examples="web-7, role=web, failed, !db" />
        {tag && <Choice label="Grouped by" name="by" value={tag} options={keys} />}
      </div>
      <Groups tag={tag} found={new Set(shown)} />
      <p class="legend">
        {legend.map(([mark, text]) => (
          <span key={mark}>
            <SampleCell mark={mark} />
            {text}
          </span>
        ))}
        <span role="status">
          {filter && `${figure(shown.length)} of `}
          {count(all.length)}
        </span>
      </p>
      {shown.length > 0 ? (
        <OneFrameLater>
          <MemberTable label="Nodes" members={shown} columns={nodeColumns()} />
        </OneFrameLater>
      ) : (
        <p class="empty">
          No nodes match “{filter}”.{' '}
          <Button look="link" onClick={() => setParameter('q', '')}>
            Show all nodes
          </Button>
        </p>
      )}
    </div>
  );
}

/**
 * Defers rendering by a frame, because replacing all table rows can take a whole frame on its own.
 */
function OneFrameLater({ children }: { children: ComponentChildren }) {
  const [shown, setShown] = useState(children);
  useEffect(() => setShown(children), [children]);
  return shown;
}

function Groups({ tag, found }: { tag: string | undefined; found: ReadonlySet<Member> }) {
  const [box, width] = useWidth();
  const groups = [...Map.groupBy(members.value, (member) => tagOf(member, tag))];
  const cellOf = (member: Member): Cell => ({
    name: member.name,
    mark: found.has(member) ? member.mark : 'dimmed',
    text: member.condition === 'problem' ? member.troubles.join(', ') : member.condition,
  });
  return (
    <div class="groups" ref={box}>
      {groups
        .sort(([, a], [, b]) => b.length - a.length)
        .map(([value, group]) => (
          <div key={value}>
            {tag && <GroupTitle tag={tag} value={value} group={group} />}
            <Cells
              cells={group.map(cellOf)}
              isTiny={members.value.length > 120}
              maxPixels={width || innerWidth / 2}
            />
          </div>
        ))}
    </div>
  );
}

function GroupTitle({
  tag,
  value,
  group,
}: {
  tag: string;
  value: string | undefined;
  group: readonly Member[];
}) {
  const filter = value === undefined ? `!${filterFor(`${tag}=`)}` : filterFor(`${tag}=${value}`);
  const isChosen = parameter('q') === filter;
  const failures = group.filter(({ state }) => state === 'failed').length;
  return (
    <button
      type="button"
      aria-pressed={isChosen}
      title={`Show only ${filter}`}
      onClick={() => setParameter('q', isChosen ? '' : filter)}
    >
      <b>{value ?? `no ${tag}`}</b>{' '}
      <span class="quiet">
        {figure(group.length)}
        {failures > 0 && ', '}
      </span>
      {failures > 0 && <span class="problem">{failures} failed</span>}
    </button>
  );
}
