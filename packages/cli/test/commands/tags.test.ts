import { fakeAgent } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { run } from '../support/terminal.js';

async function tags(...args: string[]) {
  const agent = fakeAgent();
  const result = await run(['tags', ...args], { connect: agent.connect });
  return { ...result, calls: agent.calls };
}

test.each([
  [['-set', 'x=a=b', '-set=e='], { set: { x: 'a=b', e: '' }, delete: [] }],
  [['-delete', 'x', '-delete=y'], { set: {}, delete: ['x', 'y'] }],
  [
    ['-set=__proto__=1', '-delete=x'],
    { set: Object.fromEntries([['__proto__', '1']]), delete: ['x'] },
  ],
])('%j changes the tags', async (args, changes) => {
  expect(await tags(...args)).toEqual({
    code: 0,
    stdout: 'Successfully updated agent tags\n',
    stderr: '',
    calls: [['updateTags', changes]],
  });
});

test('JSON lists the tags that were set and deleted', async () => {
  const { stdout } = await tags('-format=json', '-set=a=1', '-delete=a', '-delete=b');

  expect(JSON.parse(stdout)).toEqual({ set: { a: '1' }, deleted: ['b'] });
});

test('draining a node manually suggests maintenance', async () => {
  expect(await tags('-set', 'drain=true')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('use "tserf maintenance NODE -for=1h"'),
  });
});
