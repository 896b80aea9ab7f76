import { expect, test } from 'vitest';
import { openScreen } from '../../src/terminal/screen.js';
import { recordIo } from '../../src/testing/record-io.js';

test('a terminal that reports a size of 0 gets the default size', () => {
  const { io, stdout } = recordIo({ size: { columns: 0, rows: 0 } });

  openScreen(io, ({ columns, rows }) => [`${columns}x${rows}`]).redraw();

  expect(stdout()).toContain('80x24');
});
