import { expect, test } from 'vitest';
import { keysIn } from '../src/main/process.js';

test('an arrow or page key is one key, and Escape alone is another', () => {
  expect(keysIn('a\x1b[B\x1b[6~\r🙂\x1b')).toEqual(['a', '\x1b[B', '\x1b[6~', '\r', '🙂', '\x1b']);
});
