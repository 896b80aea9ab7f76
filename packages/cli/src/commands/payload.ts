import { createReadStream } from 'node:fs';
import type { Io } from '@tserf/command';
import { CommandError, type FlagTable, showValue, text } from '@tserf/command';
import { errorText, readAtMost } from '@tserf/core/internal';

/** Well above any agent's limit. Keeps an endless pipe from exhausting memory. */
const PAYLOAD_LIMIT_BYTES = 1024 * 1024;

/** Roughly what a gossip packet has room for, beside its headers. */
const PACKET_ROOM_BYTES = 1_300;

export const payloadFlag = {
  'payload-file': text(
    'FILE',
    'Read the payload from a file instead of the command line; "-" is standard input.',
  ),
} satisfies FlagTable;

/** Whether gossip may be unable to carry a message, which an agent with a raised limit accepts. */
export function mayExceedPacket(name: string, payload: Uint8Array | undefined): boolean {
  return Buffer.byteLength(name) + (payload?.length ?? 0) > PACKET_ROOM_BYTES;
}

/**
 * Reads an event or query payload from an argument or a file. A missing payload is distinct from an
 * empty one (protocol/rpc §3.3).
 *
 * @throws {CommandError}
 */
export async function readPayload(
  argument: string | undefined,
  file: string | undefined,
  io: Io,
): Promise<Uint8Array | undefined> {
  if (file === undefined) return argument === undefined ? undefined : argumentBytes(argument, io);
  if (argument !== undefined)
    throw new CommandError('specify either a payload or -payload-file, not both');
  const source = file === '-' ? io.input : createReadStream(file);
  const payload = await readAtMost(source, PAYLOAD_LIMIT_BYTES).catch((error) => {
    throw new CommandError(`cannot read the payload: ${showValue(errorText(error))}`);
  });
  if (payload !== undefined) return payload;
  throw new CommandError(`the payload is larger than ${PAYLOAD_LIMIT_BYTES} bytes`);
}

/** Returns the raw bytes of the argument, which must be the last one on the command line. */
function argumentBytes(argument: string, io: Io): Uint8Array {
  const encoded = Buffer.from(argument);
  if (!argument.includes('\ufffd')) return encoded;
  const typed = io.lastArgument();
  // A wrapper may have altered the command line, so check that the raw bytes match the argument.
  if (typed !== undefined && Buffer.from(typed).toString() === argument) return typed;
  io.stderr.write(
    'Warning: payload bytes that are not valid UTF-8 are sent as U+FFFD (to keep them, use -payload-file)\n',
  );
  return encoded;
}
