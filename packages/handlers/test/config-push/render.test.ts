import { expect, test } from 'vitest';
import { cpuRatio } from '../../../core/test/cpu-time.js';
import { check, render } from '../../src/config-push/render.js';

const self = { name: 'web-1', host: '10.0.0.1', tags: {} };
const variables = { self, members: [self] };

test('values take as long at the end of a long template as at its start', async () => {
  const values = '{{ self.name }}\n'.repeat(500);
  const comments = '# a comment\n'.repeat(40_000);
  const rendering = (text: string) => () => render({ text, variables });

  const ratio = await cpuRatio(rendering(comments + values), rendering(values + comments));

  expect(ratio).toBeLessThan(5);
});

test('an error names its line', async () => {
  const text = 'one\ntwo\n{{ self.tags.zone }}';

  await expect(check({ text, variables })).rejects.toThrow('line:3');
});
