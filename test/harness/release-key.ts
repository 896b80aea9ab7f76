import { generateKeyPairSync, sign } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Signs the `SHA256SUMS` in a directory with a throwaway release key, and returns the public key as
 * PEM.
 */
export function signRelease(dir: string): string {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const signature = sign('sha256', readFileSync(join(dir, 'SHA256SUMS')), privateKey);
  writeFileSync(join(dir, 'SHA256SUMS.sig'), signature);
  return publicKey.export({ type: 'spki', format: 'pem' }).toString();
}
