import { expect, test } from 'vitest';
import { onlyRepeats } from '../src/server/view/repeated-problems.js';

test.for([
  ['shop: build failed', true],
  ['workshop: build failed', false],
  ['shop: build failed; blog: no space left', false],
  ['cannot save /srv/shop/state.json', false],
] as const)('the plugin problem "%s" is hidden: %s', ([problem, isHidden]) => {
  const shop = { name: 'shop', reason: 'a file is missing; build failed' };

  expect(onlyRepeats(problem, [shop])).toBe(isHidden);
});
