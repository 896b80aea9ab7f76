import { expect, test } from 'vitest';
import { announcementText } from '../src/plugin/announcement-text.js';
import type { HistoryEntry } from '../src/protocol/history.js';

test.for<[HistoryEntry['result'], string[], string | undefined, string]>([
  ['succeeded', ['web-1', 'web-2'], undefined, 'shop 1.1 succeeded on 2 nodes (ada)'],
  ['failed', ['web-1'], 'web-1: status 500', 'shop 1.1 failed on web-1 (ada): status 500'],
  ['canceled', [], 'canceled by bob', 'shop 1.1 (ada) was canceled by bob'],
  [
    'canceled',
    ['web-1'],
    'canceled by bob',
    'shop 1.1 (ada) failed on web-1 and was canceled by bob',
  ],
  [
    'canceled',
    [],
    'it was not promoted in time',
    'shop 1.1 (ada) was canceled: it was not promoted in time',
  ],
  [
    'incomplete',
    ['web-2'],
    'web-2: it is down',
    'shop 1.1 (ada) is incomplete because of web-2: it is down',
  ],
  ['incomplete', [], 'no node confirmed it', 'shop 1.1 (ada) is incomplete: no node confirmed it'],
])('describes a rollout that is %s, with the nodes %j', ([result, names, reason, text]) => {
  const entry: HistoryEntry = {
    id: '1',
    resource: 'shop',
    action: 'update',
    version: '1.1',
    by: 'ada',
    coordinator: 'web-1',
    beganMs: 0,
    endedMs: 0,
    result,
    reason,
    nodes: { count: names.length, names },
  };
  expect(announcementText(entry)).toBe(text);
});
