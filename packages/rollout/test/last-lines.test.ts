import { expect, test } from 'vitest';
import { lastLines } from '../src/index.js';

test.each([
  '    at Module._load (node:internal/modules/cjs/loader:1:2)',
  "\tfrom /usr/lib/ruby/boot.rb:12:in `require'",
  "/usr/lib/ruby/boot.rb:12:in 'Kernel#require'",
  '#12 /app/vendor/Kernel.php(31): handle()',
])('a long stack trace does not push out its error: %s', (frame) => {
  const output = ['no such table', ...Array(100).fill(frame), 'exited'].join('\n');

  expect(lastLines(output).split('\n')).toEqual([
    'no such table',
    frame,
    frame,
    frame,
    '    …',
    'exited',
  ]);
});

test('other output is cut to its last lines', () => {
  const lines = Array.from({ length: 100 }, (_, index) => `step ${index}`);

  expect(lastLines(lines.join('\n')).split('\n')).toEqual(lines.slice(80));
});
