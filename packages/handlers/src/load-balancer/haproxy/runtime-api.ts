import { connect } from 'node:net';
import { addAbortSignal } from 'node:stream';
import { systemErrorText } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';

/** HAProxy normally responds within milliseconds. */
const responseLimitMs = 5_000;

/** The response size limit, which is ample for the state of thousands of servers. */
const responseLimitCharacters = 16 * 1024 * 1024;

/**
 * Sends `;`-separated commands to HAProxy's stats socket, and resolves to the response.
 *
 * @throws {TserfError} If HAProxy is unreachable or does not respond.
 */
export async function askHaproxy(
  socketPath: string,
  commands: string,
  signal: AbortSignal,
): Promise<string> {
  const socket = addAbortSignal(signal, connect(socketPath)).setEncoding('utf8');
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
