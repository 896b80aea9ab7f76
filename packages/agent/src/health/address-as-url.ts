const hostAndPort = /^(\[[\da-f:.]+\]|[\w.-]*):(\d+|\$\{?\w+\}?)$/i;

/** Other names, such as `check.sh`, may be programs. */
const obviousHost = /^(localhost|\d+(\.\d+){3}|www\.[\w.-]+|[\w.-]+\.(com|net|org|io|internal))$/i;

/**
 * Returns the URL that was meant by an address such as `db:5432` or `localhost/up`, or undefined if
 * the text may be a command. The URL is for messages, so it has no query, which may be a secret.
 */
export function addressAsUrl(text: string): string | undefined {
  const [, start = '', path] = /^([^\s/?]+)(\/[^\s?]*)?(?:\?\S*)?$/.exec(text.trim()) ?? [];
  const authority = start.replace(/^:?(?=\d+$)/, '127.0.0.1:');
  const hasPort = hostAndPort.test(authority);
  if (!hasPort && !obviousHost.test(authority)) return undefined;
  // Variables are expanded only in commands.
  const shown = authority.replace(/\$.*/, 'PORT');
  return hasPort && path === undefined ? `tcp://${shown}` : `http://${shown}${path ?? '/'}`;
}
