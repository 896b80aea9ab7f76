import { isIPv4, isIPv6 } from 'node:net';
import { withRemedy } from './remedy.js';

/** An invalid address. The message matches Serf's and names the invalid part. */
export class AddressError extends Error {
  override readonly name = 'AddressError';
}

export interface HostPort {
  /** Without brackets; may be empty. */
  readonly host: string;
  readonly port: string;
}

/**
 * Splits `host:port` or `[host]:port`. Throws an AddressError, with a suggested correction if
 * `usualPort` is given. Use `isMissingPort` to detect a missing port.
 */
export function splitHostPort(text: string, usualPort?: number): HostPort {
  try {
    return split(text);
  } catch (error) {
    const suggestion = usualPort === undefined ? undefined : suggestHostPort(text, usualPort);
    throw withRemedy(error as AddressError, suggestion && `write ${suggestion}`);
  }
}

function split(text: string): HostPort {
  const colon = text.lastIndexOf(':');
  if (colon < 0) throw missingPort(text);
  if (text.startsWith('[')) return splitBracketed(text, colon);

  const host = text.slice(0, colon);
  if (host.includes(':')) throw new AddressError(`address ${text}: too many colons in address`);
  refuseStrayBrackets(text, text);
  return { host, port: text.slice(colon + 1) };
}

function splitBracketed(text: string, colon: number): HostPort {
  const end = text.indexOf(']');
  if (end < 0) throw new AddressError(`address ${text}: missing ']' in address`);
  if (end + 1 !== colon) {
    if (text[end + 1] === ':')
      throw new AddressError(`address ${text}: too many colons in address`);
    throw missingPort(text);
  }
  const host = text.slice(1, end);
  refuseStrayBrackets(text, host + text.slice(colon));
  return { host, port: text.slice(colon + 1) };
}

function refuseStrayBrackets(text: string, rest: string): void {
  if (rest.includes('[')) throw new AddressError(`address ${text}: unexpected '[' in address`);
  if (rest.includes(']')) throw new AddressError(`address ${text}: unexpected ']' in address`);
}

class MissingPortError extends AddressError {}

function missingPort(text: string): MissingPortError {
  return new MissingPortError(`address ${text}: missing port in address`);
}

export function isMissingPort(error: unknown): boolean {
  return error instanceof MissingPortError;
}

/**
 * Guesses which `host:port` an invalid address was meant to be, such as `[::1]:7373` for `::1`.
 * Returns undefined if there is no good guess.
 */
export function suggestHostPort(text: string, defaultPort: number): string | undefined {
  const input = text
    .trim()
    .replace(/^\w+:\/\//, '')
    .replace(/\/.*$/, '');
  if (/^\d+$/.test(input)) return `127.0.0.1:${input}`;
  const [, bracketed] = /^\[([^[\]]*)\]$/.exec(input) ?? [];
  const host = bracketed ?? input;
  // `::1:7373` is a valid IPv6 address, but the last group was probably meant as the port.
  const [, before = '', port = ''] = /^(.*:.*):(\d{4,5})$/.exec(host) ?? [];
  if (isIPv6(before) && (port.length === 5 || Number(port) === defaultPort)) {
    return joinHostPort(before, port);
  }
  if (isIPv6(host) || isIPv4(host) || /^[\w.-]+$/.test(host))
    return joinHostPort(host, defaultPort);
  return /^[\w.-]+:\d+$/.test(host) ? host : undefined;
}

/** `host:port`, or `[host]:port` when the host contains a colon. */
export function joinHostPort(host: string, port: number | string): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * Parses a port as Go does (protocol/command-line §1.4); an empty one is 0. Throws an AddressError.
 */
export function parsePort(text: string): number {
  if (text === '') return 0;
  const port = /^[+-]?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (port >= 0 && port <= 65_535) return port;
  const problem = Number.isNaN(port)
    ? `lookup tcp/${text}: unknown port`
    : `address ${text}: invalid port`;
  throw withRemedy(new AddressError(problem), 'the port must be a number from 0 to 65535');
}

/** Whether an IP address or host name is only reachable from this machine. */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || /^(::ffff:)?127\.\d+\.\d+\.\d+$|^\[?::1\]?$/.test(host);
}
