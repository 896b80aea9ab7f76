import { connect } from 'node:net';
import { addAbortSignal } from 'node:stream';
import { systemErrorText } from '@tserf/agent/plugin';

/** HAProxy answers within milliseconds. */
const answerLimitMs = 5_000;

/** Far more than the state of thousands of servers. */
const answerLimitCharacters = 16 * 1024 * 1024;

/**
 * Sends commands, separated by `;`, to the stats socket of HAProxy, and resolves to the answer.
 *
 * @throws {Error} when HAProxy cannot be reached or does not answer
 */
export async function askHaproxy(
  socketPath: string,
  commands: string,
  signal: AbortSignal,
): Promise<string> {
  const socket = addAbortSignal(signal, connect(socketPath)).setEncoding('utf8');
  socket.setTimeout(answerLimitMs, () => socket.destroy(new Error('no answer')));
  socket.on('connect', () => socket.write(`${commands}\n`));
  try {
    let answer = '';
    // HAProxy closes the connection after its answer.
    for await (const text of socket) {
      answer += text;
      if (answer.length > answerLimitCharacters) throw new Error('its answer is too long');
    }
    return answer;
  } catch (cause) {
    throw new Error(`cannot reach HAProxy at ${socketPath}: ${systemErrorText(cause)}`, { cause });
  }
}
