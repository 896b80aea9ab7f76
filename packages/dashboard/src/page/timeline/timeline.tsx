import { computed } from '@preact/signals';
import type { Entry } from '../../api/schemas.js';
import { entries, entriesPerKind, useHistory } from '../agent/history.js';
import { now, ownName } from '../agent/state.js';
import { hasTwoColumns } from '../browser/media.js';
import { linkTo, parameter, setParameter } from '../browser/route.js';
import { count, dayMs, figure, hourMs, listParts, minuteMs } from '../format/words.js';
import { entryHas } from '../model/entries.js';
import { filterOf } from '../model/filter.js';
import { Button, Choice, FilterField } from '../parts/controls.js';
import { Headline } from '../parts/text.js';
import { Details, Story } from './entries.js';
import { EntryList } from './entry-list.js';
import { Lanes, mostUrgent } from './lanes.js';

const kinds = Object.entries({
  node: 'Nodes',
  release: 'Releases',
  event: 'Events',
  query: 'Queries',
  plugin: 'Plugins',
});

const periods = [
  { name: 'hour', lengthMs: hourMs, tickMs: 10 * minuteMs },
  { name: '24 hours', lengthMs: dayMs, tickMs: 4 * hourMs },
  { name: '7 days', lengthMs: 7 * dayMs, tickMs: dayMs },
  { name: '30 days', lengthMs: 30 * dayMs, tickMs: 5 * dayMs },
] as const;

/** Advance the view every ten seconds rather than on every clock tick. */
const endAt = computed(() => Math.ceil(now.value / 10_000) * 10_000);

/** Shows what happened in the cluster, when, and who did it. */
export function Timeline() {
  const missing = useHistory(...kinds.map(([kind]) => ({ kind, limit: String(entriesPerKind) })));
  const isAllRecent = entries.value.every(({ at }) => endAt.value - at < hourMs);
  const period =
    periods.find(({ name }) => name === parameter('last')) ?? periods[isAllRecent ? 0 : 1];
  const inPeriod = entries.value.filter(({ at }) => endAt.value - at < period.lengthMs);
  const chosen = parameter('kinds').split(' ').filter(Boolean);
  const isShown = (kind: string) => chosen.length === 0 || chosen.includes(kind);
  const shown = inPeriod
    .filter(({ kind }) => isShown(kind))
    .filter(filterOf(parameter('q'), entryHas));
  const openId = parameter('open');
  const opened =
    shown.find(({ id }) => id === openId) ??
    (hasTwoColumns.value && shown.length > 0 ? mostUrgent(shown) : undefined);
  const toggle = (kind: string) =>
    setParameter(
      'kinds',
      (chosen.includes(kind) ? chosen.filter((each) => each !== kind) : [...chosen, kind]).join(
        ' ',
      ),
    );
  const isTruncated = kinds.some(([kind]) => ofKind(inPeriod, kind).length === entriesPerKind);
  return (
    <>
      <Headline>{missing ?? <Summary all={inPeriod} period={period.name} />}</Headline>
      <p class="lead">
        As recorded by the agent on {ownName.value}.
        {isTruncated &&
          ` Only the newest ${figure(entriesPerKind)} entries of each kind are shown and counted.`}
      </p>
      <Lanes
        lanes={kinds
          .filter(([kind]) => isShown(kind))
          .map(([kind, title]) => ({ title, entries: ofKind(shown, kind) }))}
        period={{ ...period, endAt: endAt.value }}
        opened={opened}
        onOpen={({ id }) => setParameter('open', id)}
      />
      <div class="toolbar">
        <FilterField label="Filter the timeline" examples="web-7, rollout, ada" />
        <div class="toggles">
          {kinds.map(([kind, title]) => (
            <Button
              key={kind}
              look="toggle"
              aria-pressed={chosen.includes(kind)}
              onClick={() => toggle(kind)}
            >
              {title} {figure(ofKind(inPeriod, kind).length)}
            </Button>
          ))}
        </div>
        <Choice
          label="Last"
          name="last"
          value={period.name}
          options={periods.map(({ name }) => name)}
        />
      </div>
      {shown.length === 0 && !missing && (
        <p class="empty">
          Nothing matches.{' '}
          <a href={linkTo('timeline', { last: periods[3].name })}>Show everything</a>
        </p>
      )}
      <div class="columns timeline">
        <EntryList entries={shown} opened={opened} />
        {opened && hasTwoColumns.value && (
          <section class="sticky" aria-label="Details">
            <h2>
              <Story entry={opened} />
            </h2>
            <Details entry={opened} />
          </section>
        )}
      </div>
    </>
  );
}

const ofKind = (all: readonly Entry[], kind: string) => all.filter((entry) => entry.kind === kind);

function Summary({ all, period }: { all: readonly Entry[]; period: string }) {
  const entriesWith = (kind: Entry['kind'], type: Entry['type']) =>
    ofKind(all, kind).filter((entry) => entry.type === type);
  const part = (amount: number, noun: string, verb: string, look: string) =>
    amount > 0
      ? [
          <span key={noun + verb} class={`${look} phrase`}>
            {count(amount, noun)} {verb}
          </span>,
        ]
      : [];
  const parts = [
    ...part(
      new Set(entriesWith('node', 'failed').flatMap(({ nodes }) => nodes)).size,
      'node',
      'failed',
      'problem',
    ),
    ...part(
      new Set(entriesWith('node', 'down').map(({ name }) => name)).size,
      'service',
      'went down',
      'problem',
    ),
    ...part(entriesWith('release', 'failed').length, 'rollout', 'failed', 'problem'),
    ...part(
      new Set(entriesWith('plugin', 'error').map(({ name }) => name)).size,
      'plugin',
      'reported an error',
      'problem',
    ),
  ];
  return parts.length > 0 ? (
    <>
      In the last {period}, {listParts(parts)}.
    </>
  ) : (
    <>No failures were recorded in the last {period}.</>
  );
}
