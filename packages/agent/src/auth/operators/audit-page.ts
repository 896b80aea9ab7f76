import { open } from 'node:fs/promises';
import { errorCode, readJson, systemErrorText } from '@tserf/core/internal';
import {
  type AuditPage,
  auditSubject,
  expiry,
  type Operators,
  ticketRefusal,
} from '@tserf/signing';
import * as z from 'zod';

const pageBytes = 256 * 1_024;

const requestSchema = z.object({
  offset: z.int().nonnegative(),
  command: z.string().default(''),
  ticket: z.string().default(''),
});

/** Readers must not fill the memory. */
const readingLimit = 4;

/** Makes the responder for `auditQuery`. */
export function auditResponder(path: string, node: string, operators: Operators) {
  let reading = 0;
  return async ({ text }: { readonly text: string }): Promise<string | undefined> => {
    const request = readJson(requestSchema, text);
    if (request === undefined) return undefined;
    const { refusal } = await operators.verify(request.command, {
      ...auditSubject,
      check: (command) => expiry(command) ?? ticketRefusal(command, node, request.ticket),
    });
    if (refusal !== undefined) return JSON.stringify({ bytes: '', problem: refusal });
    if (reading >= readingLimit) return undefined;
    reading += 1;
    const page = await readPage(path, request.offset).catch((error): AuditPage => {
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
