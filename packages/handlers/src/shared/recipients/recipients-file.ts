import { appendFile, mkdir, readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import {
  errorCode,
  errorText,
  expandHome,
  readJson,
  readTextFile,
} from '@tserf/agent/experimental';
import { replaceFile, z } from '@tserf/agent/plugin';
import type { Io } from '@tserf/command';
import { CommandError } from '@tserf/command';

/**
 * A line of the recipients file. It records that the user confirmed this key for the secrets with
 * this path, `-to` selector and cluster.
 */
const recipientSchema = z.object({
  node: z.string(),
  key: z.string(),
  /** The path of a pushed file, or `APP/*` for the secrets of an app. */
  path: z.string(),
  to: z.record(z.string(), z.string()),
  cluster: z.string(),
});

export type Recipient = Readonly<z.output<typeof recipientSchema>>;

/** Returns the path of the recipients file. `given` is the value of the `-recipients` flag. */
export function recipientsFile(given: string | undefined, { env }: Pick<Io, 'env'>): string {
  const dir = env['XDG_CONFIG_HOME'] || join(env['HOME'] || homedir(), '.config');
  return given || expandHome(env['TSERF_RECIPIENTS'] ?? '') || join(dir, 'tserf', 'recipients');
}

/** Reads the recipients file. A missing file is treated as empty. */
export async function readRecipients(file: string): Promise<Recipient[]> {
  const recipients = (await textOf(file)).split('\n').flatMap((line, index) => {
    if (/^\s*(#|$)/.test(line)) return [];
    const recipient = readJson(recipientSchema, line);
    if (recipient !== undefined) return recipient;
    const expected = 'expected JSON with node, key, path, to and cluster';
    throw new CommandError(`${file}, line ${index + 1}: ${expected}`);
  });
  // Concurrent commands, and merges of a shared file, repeat lines.
  return [...new Map(recipients.map((each) => [JSON.stringify(each), each])).values()];
}

export async function addRecipients(file: string, recipients: readonly Recipient[]): Promise<void> {
  if (recipients.length === 0) return;
  const lines = recipients.map((recipient) => `${JSON.stringify(recipient)}\n`);
  const text = await textOf(file);
  if (/[^\n]$/.test(text)) lines.unshift('\n');
  try {
    await mkdir(dirname(file), { recursive: true, mode: 0o700 });
    // UTF-8 must not be appended to UTF-16.
    if (text !== '' && (await readFile(file)).includes(0)) await replaceFile(file, text, 0o600);
    await appendFile(file, lines.join(''), { mode: 0o600 });
  } catch (error) {
    throw new CommandError(`cannot save the recipients: ${errorText(error)}`);
  }
}

function textOf(file: string): Promise<string> {
  return readTextFile(file, 'all-but-comments').catch((error) => {
    if (errorCode(error) === 'ENOENT') return '';
    throw new CommandError(`cannot read the recipients: ${errorText(error)}`);
  });
}
