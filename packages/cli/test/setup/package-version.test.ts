import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { versionIn } from '../../src/setup/package-version.js';

function deb(name: string, control: Buffer): Buffer {
  const header = (member: string, size: number) =>
    `${member.padEnd(48)}${String(size).padEnd(10)}\`\n`;
  const start = `!<arch>\n${header('debian-binary', 4)}2.0\n${header(name, control.length)}`;
  return Buffer.concat([Buffer.from(start), control, Buffer.from('data')]);
}

const control = Buffer.from('Package: tserf\nVersion: 1.2.0~rc.1\n');

test.each([
  ['a .deb', '1.2.0-rc.1', deb('control.tar.gz', gzipSync(control))],
  ['an uncompressed .deb', '1.2.0-rc.1', deb('control.tar', control)],
  ['an .rpm', '1.2.0', Buffer.from(`${'\0'.repeat(10)}tserf-1.2.0-1\0`)],
  ['a damaged .deb', undefined, deb('control.tar.gz', control)],
  ['an empty file', undefined, Buffer.alloc(0)],
])('the version in %s is %s', (_, version, file) => {
  expect(versionIn(file)).toBe(version);
});
