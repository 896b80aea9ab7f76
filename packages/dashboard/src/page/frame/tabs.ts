import { Ask } from '../ask/ask.js';
import { MapView } from '../map/map-view.js';
import { Overview } from '../overview/overview.js';
import { Releases } from '../releases/releases.js';
import { Timeline } from '../time-line/time-line.js';

/** The views in the navigation. `id` is their name in the address. */
export const tabs = [
  { id: 'overview', title: 'Overview', View: Overview },
  { id: 'map', title: 'Map', View: MapView },
  { id: 'timeline', title: 'Timeline', View: Timeline },
  { id: 'releases', title: 'Releases', View: Releases },
  { id: 'query', title: 'Query', View: Ask },
] as const;
