import { OperationError } from '@tserf/core/internal';
import { decodeKeyText } from '@tserf/core/pure';

/**
 * Parses encryption keys from the output of `tserf keygen`, a keyring file, or a JSON configuration
 * with `encrypt_key`. The primary key comes first.
 *
 * @throws {OperationError} With code `INVALID` if there is no valid key. The message never includes
 *   the input.
 */
export function parseKeys(text: string): readonly Uint8Array[] {
  const keys = textsIn(text.trim()).map((each) => {
    try {
      return decodeKeyText(each);
    } catch {
      return new Uint8Array();
    }
  });
  if (keys.length > 0 && keys.every(({ length }) => [16, 24, 32].includes(length))) return keys;
  throw new OperationError('INVALID', 'the file contains no encryption key', {
    remedy: 'use the output of "tserf keygen", a keyring file or a JSON configuration',
  });
}

function textsIn(text: string): readonly string[] {
  if (!/^[[{]/.test(text)) return [text];
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return [];
  }
  const texts = Array.isArray(value) ? value : [(value as Record<string, unknown>)['encrypt_key']];
  return texts.map((each) => (typeof each === 'string' ? each : ''));
}
