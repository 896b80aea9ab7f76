import { computed } from '@preact/signals';
import { parameter, view } from '../browser/route.js';
import { MapView } from '../map/map-view.js';
import { Overview } from '../overview/overview.js';
import { QueryView } from '../query/query-view.js';
import { Releases } from '../releases/releases.js';
import { Timeline } from '../timeline/timeline.js';

/** The views in the navigation. `id` is their name in the URL. */
export const tabs = [
  { id: 'overview', title: 'Overview', View: Overview },
  { id: 'map', title: 'Map', View: MapView },
  { id: 'timeline', title: 'Timeline', View: Timeline },
  { id: 'releases', title: 'Releases', View: Releases },
  { id: 'query', title: 'Query', View: QueryView },
] as const;

/** The selected tab. Undefined on a node or service page. */
export const currentTab = computed(() =>
  ['node', 'service'].includes(view.value)
    ? undefined
    : (tabs.find(({ id }) => id === view.value) ?? tabs[0]),
);

export const viewTitle = computed(() => currentTab.value?.title ?? parameter('name'));
