import { expect, test } from 'vitest';
import { labels, listClusters } from '../../src/inventory/find.js';
import { fakeEngine } from '../support/fake-engine.js';

test('lists a cluster if the engine sends null for empty lists, as Docker Desktop does', async () => {
  const Labels = { [labels.cluster]: 'lab', [labels.index]: '1' };
  const { docker } = await fakeEngine({
    'GET /containers/json': [
      { Id: 'a', State: 'exited', Labels, Ports: null, NetworkSettings: { Networks: null } },
    ],
    'GET /networks': [],
    'GET /volumes': { Volumes: null },
  });

  expect(await listClusters(docker)).toMatchObject([{ name: 'lab', nodes: [{ published: [] }] }]);
});
