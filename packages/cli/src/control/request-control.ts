import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { CommandError } from '@tserf/command';
import { errorCode, systemErrorText } from '@tserf/core/internal';

const controlSocket = '/run/tserf-control.sock';

const remedies: Readonly<Record<string, string>> = {
  ENOENT: ' (the service tserf provides it: see docs/service.md)',
  EACCES: ' (only root and the user tserf may use it)',
};

/**
 * Sends a request to the root script `systemd/tserf-control`, which documents the protocol.
 *
 * @returns The lines of its output.
 * @throws {CommandError} If the script is unreachable, refuses the request, or fails.
 */
export async function requestControl(
  words: readonly string[],
  socketPath = controlSocket,
): Promise<string[]> {
  const request = words.join(' ');
  const socket = connect(socketPath).end(`${request}\n`);
  const response = await text(socket).catch((cause: unknown) => {
    const remedy = remedies[errorCode(cause) ?? ''] ?? '';
    const message = `cannot use ${socketPath}: ${systemErrorText(cause)}${remedy}`;
    throw new CommandError(message, { cause });
  });

  const lines = response.trimEnd().split('\n');
  const status = /^exit (\d+)$/.exec(lines.pop() ?? '')?.[1];
  if (status === undefined) {
    throw new CommandError(
      `the result of '${request}' is unknown (see: journalctl -u 'tserf-control*')`,
    );
  }
  if (status !== '0') {
    throw new CommandError(lines.join('\n') || `'${request}' failed with exit status ${status}`);
  }
  return lines;
}
