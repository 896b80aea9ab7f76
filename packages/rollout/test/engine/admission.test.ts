import { expect, test } from 'vitest';
import { plan, signed, startVictim } from './victim.js';

test.for([
  ['a new version', '3', {}, '2'],
  ['the same version again', '2', {}, '1'],
  ['other content under the same name', '2', { size: 1 }, '2'],
] as const)(
  'a rollback after %s leads to what ran before it',
  async ([, version, content, back]) => {
    const { engine, deploy } = await startVictim({
      members: () => [{ name: 'web-1', status: 'alive', tags: {} }],
    });
    await deploy(signed(2, { before: { version: '1', content: {} } }));
    const request = { resource: 'shop', to: {}, by: 'ada', plan, version };

    const { before } = await engine.admission.draft({
      ...request,
      fetchContent: async () => content,
    });

    expect(before).toEqual({ version: back, content: {} });
  },
);
