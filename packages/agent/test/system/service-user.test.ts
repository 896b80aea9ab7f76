import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { writablePart } from '../../src/system/service-user.js';

const root = realpathSync(mkdtempSync(join(tmpdir(), 'tserf-writable-')));
afterAll(() => rmSync(root, { recursive: true }));
const stranger = { uid: 54_321, gid: 54_321, groups: [54_321] };

/** Creates a directory with the file `plugin.js`, and returns the path of that file. */
function pluginIn(name: string, dirMode: number, fileMode = 0o644): string {
  const file = join(root, name, 'plugin.js');
  mkdirSync(join(root, name));
  writeFileSync(file, '');
  chmodSync(join(root, name), dirMode);
  chmodSync(file, fileMode);
  return file;
}

describe.skipIf(process.platform === 'win32')('a user can change', () => {
  test('a file that it may write, or whose directory it may write', () => {
    const open = pluginIn('open-file', 0o755, 0o666);

    expect(writablePart(open, stranger)).toBe(open);
    expect(writablePart(pluginIn('open-dir', 0o777), stranger)).toBe(join(root, 'open-dir'));
    expect(writablePart(pluginIn('closed', 0o755), stranger)).toBeUndefined();
    expect(writablePart(pluginIn('sticky', 0o1777), stranger)).toBeUndefined();
  });

  test('anything that it owns, whatever the mode, and anything that its groups can write', () => {
    const file = pluginIn('shared', 0o775);
    const { uid, gid } = statSync(file);

    expect(writablePart(file, stranger)).toBeUndefined();
    expect(writablePart(file, { ...stranger, groups: [gid] })).toBe(join(root, 'shared'));
    expect(writablePart(pluginIn('owned', 0o755, 0o444), { ...stranger, uid })).toBeDefined();
  });

  test('a safe file that is reached through a link which it can replace', () => {
    pluginIn('safe', 0o755);
    pluginIn('app', 0o777);
    symlinkSync('../safe', join(root, 'app/current'));
    symlinkSync(join(root, 'app/current'), join(root, 'indirect'));
    symlinkSync('safe', join(root, 'direct'));

    expect(writablePart(join(root, 'indirect/plugin.js'), stranger)).toBe(join(root, 'app'));
    expect(writablePart(join(root, 'direct/plugin.js'), stranger)).toBeUndefined();
  });
});
