import { closeSync, openSync } from 'node:fs';
import { devNull } from 'node:os';
import { errorCode } from '../common/error-text.js';

const intervalMs = 2_000;

/** A busy server may touch its limit for a moment. */
const failureLimit = 2;

/**
 * Reports when the process has run out of file descriptors, and when it has some again. Node.js
 * then closes new connections without a word, while gossip goes on over its open socket.
 */
export function watchDescriptors(
  after: (delayMs: number, run: () => void) => void,
  changed: (areExhausted: boolean) => void,
): void {
  let failures = 0;
  const check = (): void => {
    const wereExhausted = failures >= failureLimit;
    failures = canOpenFile() ? 0 : failures + 1;
    if (failures >= failureLimit !== wereExhausted) changed(!wereExhausted);
    after(intervalMs, check);
  };
  after(intervalMs, check);
}

/** Any other error, as under Node's permission model, says nothing about the descriptors. */
function canOpenFile(): boolean {
  try {
    closeSync(openSync(devNull, 'r'));
    return true;
  } catch (error) {
    return !['EMFILE', 'ENFILE'].includes(errorCode(error) ?? '');
  }
}
