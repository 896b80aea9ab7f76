import { expect, test } from 'vitest';
import { previewUp } from '../../src/cluster/preview.js';
import { fakeEngine } from '../support/fake-engine.js';

/** Returns the planned containers for one node of this image. */
async function plan(image: unknown) {
  const { docker } = await fakeEngine({
    'GET /containers/json': [],
    'GET /networks': [],
    'GET /volumes': { Volumes: [] },
    ...(image === undefined ? {} : { 'GET /images/any/json': image }),
  });
  const steps = await previewUp(docker, 'lab', 1, { image: 'any' });
  return steps.filter(({ name }) => name === 'create');
}

test.each([
  ['that starts the agent directly', ['serf'], true],
  ['that starts a script', '/entrypoint.sh', true],
  ['with its own init process', ['/sbin/tini', '--', 'tserf'], false],
  ['without an entrypoint', null, false],
])("an image %s gets Docker's init process: %j, %s", async (_, Entrypoint, Init) => {
  const steps = await plan({ Id: 'sha256:1', Config: { Entrypoint } });

  expect(steps).toMatchObject([{ parameters: { HostConfig: { Init } } }]);
});

test('the plan omits settings that depend on an image that has not been pulled yet', async () => {
  expect(await plan(undefined)).toMatchObject([
    { parameters: { HostConfig: { Init: undefined } } },
  ]);
});
