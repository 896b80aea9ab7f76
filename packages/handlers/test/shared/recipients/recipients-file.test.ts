import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { addRecipients, readRecipients } from '../../../src/shared/recipients/recipients-file.js';
import { testDir } from '../files.js';

test('a file in UTF-16 stays readable after a recipient is added', async () => {
  const file = join(testDir(), 'recipients');
  const recipient = {
    node: 'db-1',
    key: `age1${'q'.repeat(58)}`,
    path: '/a',
    to: {},
    cluster: 'shop',
  };
  writeFileSync(file, '\ufeff# Zürich\r\n', 'utf16le');

  await addRecipients(file, [recipient]);

  expect(await readRecipients(file)).toEqual([recipient]);
});
