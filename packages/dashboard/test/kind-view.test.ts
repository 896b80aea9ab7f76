import { expect, test } from 'vitest';
import { KindView } from '../src/server/view/kind-view.js';
import { hostWith } from './query-host.js';

const kind = { command: 'flag', noun: 'flag' };

/** A node's report on a resource whose desired version it runs. */
function running(version: string, rest: object = {}) {
  const spec = { id: version, version, by: 'ada', at: Number(version), to: {} };
  return { name: 'dark', spec, here: { version, desired: version, state: 'current' }, ...rest };
}

test.for([
  ['runs the desired version', running('2'), 2],
  ['reported before the last rollout ended', running('1', { isInSync: true }), 1],
  ['says that it is not in sync', running('2', { isInSync: false }), 1],
] as const)('the summary of a resource with a node that %s', async ([, report, inSync]) => {
  const reply = (_: string, from: string) => ({
    kind,
    resources: [from === 'web-1' ? running('2') : report],
    history: {},
  });
  const view = new KindView(hostWith(['web-1', 'web-2'], reply), 'db', 'flags');

  await view.reports.ask();
  await view.update(undefined);

  expect(view.resources[0]?.sync).toMatchObject({ inSync, total: 2 });
});
