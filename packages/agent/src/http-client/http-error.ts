import { errorCode, errorText, printable, systemErrorText } from '@tserf/core/internal';

export type HttpErrorCode =
  /** The URL or a header cannot be sent. */
  | 'INVALID_REQUEST'
  /** The host is unknown or unreachable, or the connection was refused or lost. */
  | 'CONNECTION'
  /** The proxy is misconfigured or unreachable, or it refused the request. */
  | 'PROXY'
  /** The handshake failed, or the certificate is not trusted. */
  | 'TLS'
  /** The response is not valid HTTP, or its headers are too large. */
  | 'INVALID_RESPONSE'
  /** The server redirected too many times. */
  | 'TOO_MANY_REDIRECTS';

/**
 * A failed request. The message is a short reason such as `connection refused`, and never includes
 * the URL or credentials.
 */
export class HttpError extends Error {
  override readonly name = 'HttpError';
  readonly code: HttpErrorCode;

  constructor(code: HttpErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

/**
 * Converts a socket, OpenSSL or HTTP parser error. `code` is used unless the error implies a
 * different one.
 */
export function toHttpError(error: unknown, code: HttpErrorCode = 'CONNECTION'): HttpError {
  if (error instanceof HttpError) return error;
  const original = errorCode(error) ?? '';
  if (original === 'HPE_HEADER_OVERFLOW')
    return new HttpError('INVALID_RESPONSE', 'the response headers are too large');
  // Parser errors contain raw response bytes, so don't attach them as `cause`.
  if (original.startsWith('HPE_'))
    return new HttpError('INVALID_RESPONSE', 'the response is not valid HTTP');
  if (original === 'ERR_SSL_WRONG_VERSION_NUMBER' || original === 'ERR_SSL_PACKET_LENGTH_TOO_LONG')
    return new HttpError('TLS', 'the server does not support TLS on this port');
  if (original.startsWith('ERR_SSL_')) {
    const reason = original.slice('ERR_SSL_'.length).toLowerCase().replaceAll('_', ' ');
    return new HttpError('TLS', `TLS failed: ${reason}`);
  }
  if (errorText(error) === 'socket hang up')
    return new HttpError(code, 'connection closed without a response');
  // Strip the hint in which newer Node.js versions suggest enabling the system trust store, because
  // this client already uses that store.
  const reason = systemErrorText(error).replace(/; if the root CA .*/, '');
  return new HttpError(code, printable(reason));
}
