/*
 * The line that `tserf relay` prints before anything else. It marks where the output of login
 * scripts ends and the stream begins:
 *
 *   tserf-relay rpc              an RPC connection follows, after its handshake
 *   tserf-relay http             HTTP/2 follows; each CONNECT stream is a connection to the agent's HTTP listener
 *   tserf-relay failed REASON    nothing follows
 */

export type RelayService = 'rpc' | 'http';

export type Greeting =
  { readonly status: RelayService } | { readonly status: 'failed'; readonly reason: string };

const marker = 'tserf-relay ';

/** Formats the line that `tserf relay` prints first, including its newline. */
export function greetingLine(greeting: Greeting): string {
  const reason = greeting.status === 'failed' ? ` ${greeting.reason.replaceAll('\n', ' ')}` : '';
  return `${marker}${greeting.status}${reason}\n`;
}

/** Finds the greeting in the server's output so far. `rest` is the start of the stream. */
export function findGreeting(output: Buffer): { greeting: Greeting; rest: Buffer } | undefined {
  const start = output.indexOf(marker);
  const end = start < 0 ? -1 : output.indexOf('\n', start);
  if (end < 0) return undefined;
  const text = output.toString('utf8', start + marker.length, end);
  const greeting: Greeting =
    text === 'rpc' || text === 'http'
      ? { status: text }
      : { status: 'failed', reason: text.replace(/^failed /, '') };
  return { greeting, rest: output.subarray(end + 1) };
}
