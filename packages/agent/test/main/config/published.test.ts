import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { flagOf, type SettingTable } from '../../../src/config/setting.js';
import { settingRows } from '../../../src/main/config/agent-config.js';
import { configJsonSchema } from '../../../src/main/config/json-schema.js';
import { settingGroups } from '../../../src/main/config/settings.js';

/*
 * Files that are written from the table of settings. After a change of the table, write them again:
 * npx vitest run packages/agent/test/main/config/published.test.ts -u
 */

const pathOf = (relative: string) => fileURLToPath(new URL(relative, import.meta.url));

test('tserf.schema.json is up to date', async () => {
  const schema = `${JSON.stringify(configJsonSchema(), undefined, 2)}\n`;

  await expect(schema).toMatchFileSnapshot(pathOf('../../../tserf.schema.json'));
});

test('the tables of docs/reference/configuration.md are up to date', async () => {
  const path = pathOf('../../../../../docs/reference/configuration.md');
  let page = await readFile(path, 'utf8');
  for (const [heading, group] of Object.entries<SettingTable>(settingGroups)) {
    // The first table below the heading.
    const table = new RegExp(`(?<=\n### ${heading}\n(?:[^|#]|(?<!\n)#)*)(\\|.*\n)+`);
    expect(page).toMatch(table);
    page = page.replace(table, () => tableOf(group));
  }

  await expect(page).toMatchFileSnapshot(path);
});

test('settings are off by default, because a file could not switch them off', () => {
  const on = settingRows.filter(([, setting]) => setting.default === true).map(([key]) => key);

  // Only its flag has an effect.
  expect(on).toEqual(['enable_compression']);
});

function tableOf(group: SettingTable): string {
  const rows = Object.entries(group).map(([key, setting]) => {
    const { type, flag, isReloadable, isOwn, about, more = '' } = setting;
    const fallback = setting.default ?? (type === 'boolean' ? false : '');
    const marks = [isReloadable && 'R', isOwn && 'T'].filter(Boolean).join(', ');
    const cells = [
      `\`${key}\``,
      flag === undefined ? '' : `\`-${flagOf(setting)}\``,
      setting.defaultText ?? (fallback === '' ? 'none' : `\`${fallback}\``),
      marks,
      `${about} ${more}`.trim(),
    ];
    return `| ${cells.join(' | ')} |\n`.replaceAll('|  |', '| |').replaceAll('|  |', '| |');
  });
  return `| key | flag | default | | meaning |\n| --- | --- | --- | --- | --- |\n${rows.join('')}`;
}
