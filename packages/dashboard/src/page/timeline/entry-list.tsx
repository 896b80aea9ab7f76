import { useEffect, useRef, useState } from 'preact/hooks';
import type { Entry } from '../../api/schemas.js';
import { now } from '../agent/state.js';
import { hasTwoColumns } from '../browser/media.js';
import { setParameter } from '../browser/route.js';
import { clock, date, dayMs } from '../format/words.js';
import { entryText, markOf } from '../model/entries.js';
import { Button } from '../parts/controls.js';
import { Marked } from '../parts/marks.js';
import { Details } from './entries.js';

const pageSize = 40;

/** Lists entries by day. In the single-column layout, the open entry's details appear below it. */
export function EntryList({
  entries,
  opened,
}: {
  entries: readonly Entry[];
  opened: Entry | undefined;
}) {
  const [limit, setLimit] = useState(pageSize);
  const end = Math.max(limit, opened && !hasTwoColumns.value ? entries.indexOf(opened) + 1 : 0);
  return (
    <div class="entries">
      {[...Map.groupBy(entries.slice(0, end), ({ at }) => date(at))].map(([day, ofDay]) => (
        <section key={day}>
          <Day day={day} />
          <ul>
            {ofDay.map((entry) => (
              <Row key={entry.id} entry={entry} isOpen={entry === opened} />
            ))}
          </ul>
        </section>
      ))}
      {entries.length > end && (
        <Button onClick={() => setLimit(end + pageSize)}>Show older entries</Button>
      )}
    </div>
  );
}

function Day({ day }: { day: string }) {
  const names = { [date(now.value - dayMs)]: 'Yesterday', [date(now.value)]: 'Today' };
  return <h2>{names[day] ?? day}</h2>;
}

function Row({ entry, isOpen }: { entry: Entry; isOpen: boolean }) {
  const row = useRef<HTMLLIElement>(null);
  const hasDetails = isOpen && !hasTwoColumns.value;
  useEffect(() => {
    if (hasDetails) row.current?.scrollIntoView({ block: 'nearest' });
  }, [hasDetails]);
  return (
    <li ref={row}>
      <button
        type="button"
        data-row
        aria-expanded={isOpen}
        onClick={() => setParameter('open', hasDetails ? '' : entry.id)}
      >
        <span class="quiet">{clock(entry.at)}</span>
        <Marked mark={markOf(entry)}>{entryText(entry)}</Marked>
        {entry.by && <span class="quiet author">{entry.by}</span>}
      </button>
      {hasDetails && <Details entry={entry} />}
    </li>
  );
}
