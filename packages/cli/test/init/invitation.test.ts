import { deflateSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { decodeInvitation } from '../../src/init/invitation.js';

test('an invitation in a later format is reported as such, and not as incomplete', () => {
  const text = deflateSync(JSON.stringify({ version: 2, cluster: {} })).toString('base64url');

  expect(() => decodeInvitation(text)).toThrow('from a newer version of tserf');
});
