import { OperationError } from '@tserf/core/internal';
import { decodeKeyText } from '@tserf/core/pure';

/**
 * Reads the encryption keys in the text of a file, the primary first: a line of `tserf keygen`, a keyring file, or a configuration
 * file with `encrypt_key`. Throws `OperationError`, which never contains the text.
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
    remedy:
      'it must have a line of "tserf keygen", or be a keyring file or a configuration in JSON',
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
