import { type Hash, randomUUID } from 'node:crypto';
import { open } from 'node:fs/promises';
import { errorText } from '@tserf/agent/plugin';
import { CommandError, type RpcClient } from '@tserf/command';
import type { RolloutKind } from '../protocol/kind.js';

const partBytes = 1_000_000;

/** Streams a file to the agent, which may run on another machine, and feeds it to `hash`. Resolves to the ID of the upload. */
export async function upload(
  client: RpcClient,
  { protocol }: RolloutKind,
  path: string,
  hash: Hash | undefined,
): Promise<string> {
  const file = await open(path).catch((error) => {
    throw new CommandError(`cannot read the file: ${errorText(error)}`);
  });
  try {
    if (!(await file.stat()).isFile()) throw new CommandError(`${path} is not a file`);
    const id = randomUUID();
    const part = new Uint8Array(partBytes);
    // The last part is shorter, and may be empty.
    for (let offset = 0, bytesRead = partBytes; bytesRead === partBytes; offset += partBytes) {
      ({ bytesRead } = await file.read(part, 0, partBytes, offset));
      const bytes = part.subarray(0, bytesRead);
      const stored = client.call(protocol.requests.upload, { id, offset }, { bytes });
      hash?.update(bytes);
      await stored;
    }
    return id;
  } finally {
    await file.close();
  }
}
