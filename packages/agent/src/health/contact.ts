import { validateHeaderName, validateHeaderValue } from 'node:http';
import { connect, isIP, isIPv6, type LookupFunction, type OnReadOpts, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import {
  after,
  errorCode,
  formatGoDuration,
  Resolver,
  systemErrorText,
} from '@tserf/core/internal';

/** Why an IP address must not be contacted; undefined if it may. */
export type AddressRefusal = (address: string) => string | undefined;

interface Options {
  readonly headers: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** A name is checked by the addresses that the connection then uses. */
  readonly refusal?: AddressRefusal | undefined;
}

/** The status must come within so many bytes. */
const headLimit = 16 * 1_024;

/**
 * Resolves when `tcp://…` accepts a connection, or when `http://…` or `https://…` answers with a status from 200 to 399. Each call has its
 * own connection: an old one may work when the server accepts no new ones.
 *
 * It reads only the status line. The HTTP client of Node.js needs almost twice as much CPU time.
 *
 * @throws {Error} with the reason in a few words, never with bytes of the server
 */
export function contact(address: string, options: Options): Promise<void> {
  const { headers, timeoutMs, signal, refusal = () => undefined } = options;
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const url = new URL(address);
    const fields = url.protocol === 'tcp:' ? undefined : fieldsOf(url, headers);
    const socket = open(url, refusal, statusReader(end), fields?.get('host'));
    const timer = after(timeoutMs, () => end(`no answer within ${formatGoDuration(timeoutMs)}`));
    const abort = () => end('aborted');
    function end(problem?: string): void {
      timer.cancel();
      signal.removeEventListener('abort', abort);
      socket.destroy();
      if (problem === undefined) resolve();
      else reject(new Error(problem));
    }
    signal.addEventListener('abort', abort);
    socket.on('error', (error) => {
      // With several addresses, that of the first one.
      const first = error instanceof AggregateError ? error.errors[0] : error;
      end(errorCode(first) === undefined ? first.message : systemErrorText(first));
    });
    if (fields === undefined) return void socket.on('connect', end);
    socket.on('end', () => end('connection closed without an answer'));
    let request = `GET ${url.pathname}${url.search} HTTP/1.1\r\n`;
    for (const [name, value] of fields) request += `${name}: ${value}\r\n`;
    socket.write(`${request}\r\n`, 'latin1');
  });
}

/** All headers of the request, by their names in lower case. */
function fieldsOf({ host, username, password }: URL, headers: Options['headers']) {
  const fields = new Map([
    ['host', host],
    ['connection', 'close'],
  ]);
  if (username !== '' || password !== '') {
    const login = Buffer.from(decodeURIComponent(`${username}:${password}`));
    fields.set('authorization', `Basic ${login.toString('base64')}`);
  }
  for (const [name, value] of Object.entries(headers)) {
    // They may come from another member, which could add any request behind a line end.
    validateHeaderName(name);
    validateHeaderValue(name, value);
    fields.set(name.toLowerCase(), value);
  }
  return fields;
}

/** `site` is the header `Host`. The certificate must be for it. */
function open(url: URL, refusal: AddressRefusal, onread: OnReadOpts, site = ''): Socket {
  const { protocol, hostname, port } = url;
  const host = withoutBrackets(hostname);
  // Node.js looks up only names.
  const reason = isIP(host) ? refusal(host) : undefined;
  if (reason !== undefined) throw new Error(reason);
  const options = { host, lookup: lookupWith(refusal), onread };
  if (protocol !== 'https:') return connect({ ...options, port: Number(port || 80) });
  const name = withoutBrackets(site.replace(/:\d+$/, ''));
  return connectTls({ ...options, port: Number(port || 443), servername: isIP(name) ? '' : name });
}

const withoutBrackets = (host: string) => host.replace(/^\[|\]$/g, '');

/** All checks read into it, which is cheaper than a stream with a new buffer for each answer. */
const buffer = Buffer.alloc(headLimit);

function statusReader(end: (problem?: string) => void): OnReadOpts {
  let received = '';
  const callback = (length: number) => {
    received += buffer.toString('latin1', 0, length);
    // Answers such as "103 Early Hints" come before the real one.
    const answer = received.replace(/HTTP\/1\.\d 1\d\d.*?\n\r?\n/gsy, '');
    const status = Number(/^HTTP\/1\.\d (\d{3})\s/.exec(answer)?.[1]);
    if (status >= 200) end(status < 400 ? undefined : `status ${status}`);
    else if (received.length >= headLimit || (!status && answer.includes('\n')))
      end('the answer is not HTTP');
    return true;
  };
  return { buffer, callback };
}

const resolver = new Resolver();

/** Node's own lookups share few threads with files. With a dead name server, many checks would occupy all of them. */
const lookupWith =
  (refusal: AddressRefusal): LookupFunction =>
  (host, { all }, callback) => {
    resolver.addressesOf(host).then(
      (found) => {
        const reason = found.map(refusal).find((each) => each !== undefined);
        if (reason !== undefined) return callback(new Error(reason), '');
        const addresses = found.map((address) => ({ address, family: isIPv6(address) ? 6 : 4 }));
        const [{ address, family } = { address: '', family: 4 }] = addresses;
        if (all) callback(null, addresses);
        else callback(null, address, family);
      },
      (error) => callback(error, ''),
    );
  };
