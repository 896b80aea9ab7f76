import { expect, test } from 'vitest';
import { fakeEngine } from '../support/fake-engine.js';

test('a name as "docker inspect" prints it needs no redirect, which would bypass the agent', async () => {
  const { docker } = await fakeEngine({ 'GET /containers/web/json': { Id: 'found' } });

  expect(await docker.getContainer('/web').inspect()).toEqual({ Id: 'found' });
});
