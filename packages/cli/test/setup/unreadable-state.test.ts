import { expect, test } from 'vitest';
import { newlyUnreadable, unreadableStateIn } from '../../src/setup/unreadable-state.js';

const about = (file: string, reason: string) => `cannot read /var/lib/tserf/a/${file}: ${reason}`;

test('only a file that this node did not report before is new, whatever the wording', () => {
  const nodes = [
    {
      name: 'a',
      warnings: [
        { name: 'state-file.2', message: about('deploy/x.json', 'it is not valid JSON') },
        { name: 'disk', message: about('deploy/y.json', 'the disk is full') },
      ],
    },
    { name: 'b', warnings: [{ name: 'state-file', message: about('deploy/y.json', 'bad') }] },
  ];
  const now = [about('deploy/x.json', 'it is damaged'), about('deploy/y.json', 'it is damaged')];

  expect(newlyUnreadable(now, unreadableStateIn(JSON.stringify({ nodes })).get('a'))).toEqual([
    now[1],
  ]);
  expect(newlyUnreadable(now, unreadableStateIn('').get('a'))).toEqual(now);
});

test('more files behind a known one are new', () => {
  const known = about('deploy/x.json', 'it is not valid JSON');
  const more = `${known}; the log lists 2 more`;

  expect(newlyUnreadable([more], [known])).toEqual([more]);
  expect(newlyUnreadable([known], [more])).toEqual([]);
});
