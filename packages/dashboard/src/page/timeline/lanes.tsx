import type { Entry } from '../../api/schemas.js';
import { useWidth } from '../browser/width.js';
import { clock, date, dayMs, minuteMs } from '../format/words.js';
import { entryText, markOf } from '../model/entries.js';
import { urgency } from '../model/marks.js';
import { Mark } from '../parts/marks.js';

/** The time range of the lanes, and the interval between axis labels. */
interface Period {
  readonly endAt: number;
  readonly lengthMs: number;
  readonly tickMs: number;
}

interface Props {
  readonly lanes: readonly { readonly title: string; readonly entries: readonly Entry[] }[];
  readonly period: Period;
  readonly opened: Entry | undefined;
  readonly onOpen: (entry: Entry) => void;
}

/** The width of a mark and its count. */
const markPixels = 40;

/**
 * Draws a lane of marks for each kind of entry, to show which things happened at about the same
 * time.
 */
export function Lanes({ lanes, period, opened, onOpen }: Props) {
  const [axis, width] = useWidth();
  const pixelsAt = (at: number) => width * Math.min(1, 1 - (period.endAt - at) / period.lengthMs);
  return (
    <div class="lanes">
      {lanes.map(({ title, entries }) => (
        <div key={title}>
          <span class="quiet">{title}</span>
          <div class="lane">
            {groupOverlapping(entries, (markPixels * period.lengthMs) / width).map(
              ({ at, all }) => {
                const worst = mostUrgent(all);
                const label = `${clock(worst.at)} ${entryText(worst)}${all.length > 1 ? `, one of ${all.length}` : ''}`;
                return (
                  <button
                    key={worst.id}
                    type="button"
                    style={{ left: `${pixelsAt(at)}px` }}
                    title={label}
                    aria-label={label}
                    aria-pressed={all.some(({ id }) => id === opened?.id)}
                    onClick={() => onOpen(worst)}
                  >
                    <Mark name={markOf(worst)} />
                    {all.length > 1 && <sup>{all.length}</sup>}
                  </button>
                );
              },
            )}
          </div>
        </div>
      ))}
      <div>
        <span />
        <div class="axis" ref={axis}>
          {ticks(period)
            .filter((at) => pixelsAt(at) > 10 && pixelsAt(at) < width - markPixels)
            .map((at) => (
              <span key={at} style={{ left: `${pixelsAt(at)}px` }}>
                {period.tickMs < dayMs ? clock(at) : date(at).slice(4)}
              </span>
            ))}
          <span>now</span>
        </div>
      </div>
    </div>
  );
}

/** Returns the newest of the most urgent entries. The list must not be empty. */
export const mostUrgent = (all: readonly Entry[]) =>
  all.reduce((worst, entry) => (urgency(markOf(entry)) > urgency(markOf(worst)) ? entry : worst));

/** Groups entries whose marks would overlap. */
function groupOverlapping(newestFirst: readonly Entry[], withinMs: number) {
  const result: { at: number; all: Entry[] }[] = [];
  for (const entry of newestFirst) {
    const last = result.at(-1);
    if (last && last.at - entry.at < withinMs) last.all.push(entry);
    else result.push({ at: entry.at, all: [entry] });
  }
  return result;
}

/** Returns axis ticks at round times in the browser's time zone. */
function ticks({ endAt, lengthMs, tickMs }: Period): number[] {
  const last = endAt - ((endAt - new Date(endAt).getTimezoneOffset() * minuteMs) % tickMs);
  return Array.from({ length: Math.ceil(lengthMs / tickMs) }, (_, index) => last - index * tickMs);
}
