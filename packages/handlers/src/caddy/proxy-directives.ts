// See docs/plugins/caddy.md, "Retries".
//
// Connections to apps are not reused. On loopback, that raises Caddy's CPU time for a request from
// about 0.27 to 0.43 ms.

/**
 * Caddy retries after a failure to connect, and after any other failure if the request matches. By
 * default, every GET does, so one that kills its server would kill them all. This matches nothing.
 */
const retryMatch = 'lb_retry_match {\nnot path *\n}';

/**
 * If a reused connection breaks, Go's HTTP client repeats a GET by itself. That attempt cannot
 * connect, so Caddy would pass the request on after all. Reuse also loses a POST if the app closes
 * the connection at that moment, and keeps some apps from exiting.
 */
const keepalive = 'keepalive off';

/** The script `tserf-caddy` sets this variable to the directive, if its Caddy has that. */
const streamCloseDelay = '{$TSERF_STREAM_CLOSE_DELAY}';

/** Returns the body of a `reverse_proxy`: the user's directives, and the defaults they don't set. */
export function proxyDirectives(serverCount: number, directives = ''): string {
  const given = splitDirectives(directives.split('\n'));
  const has = (name: string) => given.some(({ words }) => words[0] === name);
  if (!has('transport')) given.push(...splitDirectives(['transport http']));
  // A number of retries would cut the user's duration short.
  const hasRetryLimit = has('lb_retries') || has('lb_try_duration');
  return [
    ...(has('lb_policy') ? [] : ['lb_policy round_robin']),
    ...(hasRetryLimit || serverCount === 1 ? [] : ['lb_retries 10']),
    ...(has('lb_retry_match') ? [] : [retryMatch]),
    ...(has('stream_close_delay') ? [] : [streamCloseDelay]),
    ...given.flatMap(withKeepalive),
  ].join('\n');
}

interface Directive {
  /** The words of its first line. */
  readonly words: readonly string[];
  /** All of its lines, including those of its block. */
  readonly lines: string[];
}

function withKeepalive({ words, lines }: Directive): readonly string[] {
  if (words[0] !== 'transport' || words[1] !== 'http') return lines;
  if (lines.some((line) => wordsOf(line)[0] === 'keepalive')) return lines;
  if (words.length === 2) return ['transport http {', keepalive, '}'];
  return lines.toSpliced(1, 0, keepalive);
}

function splitDirectives(lines: readonly string[]): Directive[] {
  const directives: Directive[] = [];
  let depth = 0;
  for (const line of lines) {
    const words = wordsOf(line);
    if (depth === 0) directives.push({ words, lines: [] });
    directives.at(-1)?.lines.push(line);
    if (words.at(-1) === '{') depth += 1;
    if (words[0] === '}') depth -= 1;
  }
  return directives;
}

function wordsOf(line: string): string[] {
  return line.replace(/(^|\s)#.*/, '').match(/\S+/g) ?? [];
}
