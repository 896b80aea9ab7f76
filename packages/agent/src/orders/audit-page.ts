import { open } from 'node:fs/promises';
import { errorCode, systemErrorText } from '@tserf/core/internal';

/** The answer of a node to `auditQuery`. */
export interface AuditPage {
  /** The next bytes of the audit log, in base64. Empty at its end. */
  readonly bytes: string;
  /** Changes when the log is rotated. */
  readonly inode?: number;
  readonly problem?: string;
}

const pageBytes = 256 * 1_024;

/** Any member may ask, and must not fill the memory. */
const readingLimit = 4;

/** Makes the responder for `auditQuery`. It ignores what is not `{"offset":BYTES}`. */
export function auditResponder(path: string) {
  let reading = 0;
  return async ({ text }: { readonly text: string }): Promise<string | undefined> => {
    const [, offset] = /^\{"offset":(\d{1,15})\}$/.exec(text) ?? [];
    if (offset === undefined || reading >= readingLimit) return undefined;
    reading += 1;
    const page = await readPage(path, Number(offset)).catch((error): AuditPage => {
      // The first record creates the file.
      if (errorCode(error) === 'ENOENT') return { bytes: '' };
      return { bytes: '', problem: `cannot read ${path}: ${systemErrorText(error)}` };
    });
    reading -= 1;
    return JSON.stringify(page);
  };
}

async function readPage(path: string, offset: number): Promise<AuditPage> {
  const file = await open(path);
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(pageBytes), 0, pageBytes, offset);
    return { bytes: buffer.toString('base64', 0, bytesRead), inode: (await file.stat()).ino };
  } finally {
    await file.close();
  }
}
