import { expect, test } from 'vitest';
import { fitTable } from '../../src/output/fit-table.js';

const rows = [
  ['NODE', 'AVAILABILITY', 'REASON'],
  ['web-1', '99 %', 'the connection was refused by the server'],
];

test('without a terminal, each row is one line', () => {
  expect(fitTable(rows)).toEqual([
    ['NODE   AVAILABILITY  REASON'],
    ['web-1  99 %          the connection was refused by the server'],
  ]);
});

test('the last column is wrapped between words', () => {
  expect(fitTable(rows, { columns: 50, optional: [1] })[1]).toEqual([
    'web-1  99 %          the connection was refused by',
    '                     the server',
  ]);
});

test('optional columns are dropped to make room for the last one', () => {
  expect(fitTable(rows, { columns: 40, optional: [1] })).toEqual([
    ['NODE   REASON'],
    ['web-1  the connection was refused by the', '       server'],
  ]);
});

test('without enough room, the last column moves below its row', () => {
  expect(fitTable(rows, { columns: 40 })[1]).toEqual([
    'web-1  99 %',
    '    the connection was refused by the',
    '    server',
  ]);
});

test('a word that is longer than its column moves below the row unbroken', () => {
  const url = 'https://example.com/a/very/long/path';

  expect(fitTable([['frankfurt-1', url]], { columns: 40 })).toEqual([
    ['frankfurt-1', `    ${url}`],
  ]);
});
