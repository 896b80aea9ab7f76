import { connect } from 'node:net';
import { addAbortSignal } from 'node:stream';
import { abortable, systemErrorText } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { sharedRead } from '../../shared/shared-read.js';

/** HAProxy normally responds within milliseconds. */
const responseLimitMs = 5_000;

/** The response size limit, which is ample for the state of thousands of servers. */
const responseLimitCharacters = 16 * 1024 * 1024;

/** The `show` commands that are about to be sent, by socket. */
const waiting = new Map<string, ReadonlySet<string>>();

const showWaiting = sharedRead((socketPath: string) => {
  const commands = [...(waiting.get(socketPath) ?? [])];
  waiting.delete(socketPath);
  return showAll(socketPath, commands);
});

/**
 * Resolves to the output of one `show` command. Those of all pools share a connection, since they
 * are due together, and HAProxy accepts only ten connections by default.
 *
 * @throws {TserfError} If HAProxy is unreachable or does not respond.
 */
export function showHaproxy(
  socketPath: string,
  subject: string,
  signal: AbortSignal,
): Promise<string> {
  const command = `show ${subject}`;
  return abortable(signal, async () => {
    waiting.set(socketPath, new Set(waiting.get(socketPath)).add(command));
    return (await showWaiting(socketPath)).get(command) ?? '';
  });
}

/**
 * Sends `;`-separated commands to HAProxy's stats socket, and resolves to the response.
 *
 * @throws {TserfError} If HAProxy is unreachable or does not respond.
 */
export async function askHaproxy(
  socketPath: string,
  commands: string,
  signal?: AbortSignal,
): Promise<string> {
  const socket = connect(socketPath).setEncoding('utf8');
  if (signal !== undefined) addAbortSignal(signal, socket);
  socket.setTimeout(responseLimitMs, () =>
    socket.destroy(new TserfError('UNREACHABLE', 'no response')),
  );
  socket.on('connect', () => socket.write(`${commands}\n`));
  try {
    let response = '';
    // HAProxy closes the connection after responding.
    for await (const text of socket) {
      response += text;
      if (response.length > responseLimitCharacters)
        throw new TserfError('FAILED', 'the response is too long');
    }
    return response;
  } catch (cause) {
    throw new TserfError(
      'UNREACHABLE',
      `cannot reach HAProxy at ${socketPath}: ${systemErrorText(cause)}`,
      { cause },
    );
  }
}

/** Resolves to the output of each command. */
async function showAll(socketPath: string, commands: readonly string[]) {
  const response = await askHaproxy(socketPath, commands.join(';'));
  let outputs = commands.length === 1 ? [response] : response.trimEnd().split(/\n\n+/);
  // An error may end the response early, and one pool's mistake must not affect the others.
  if (outputs.length !== commands.length) {
    outputs = [];
    for (const command of commands) outputs.push(await askHaproxy(socketPath, command));
  }
  return new Map(commands.map((command, index) => [command, outputs[index]?.trimEnd()]));
}
