import { errorCode, errorText, printable, systemErrorText } from '@tserf/core/internal';

export type HttpErrorCode =
  /** The URL or a header cannot be sent. */
  | 'INVALID_REQUEST'
  /** The host is unknown, refused or unreachable, or the connection broke. */
  | 'CONNECTION'
  /** The proxy is misconfigured or unreachable, or it refused the request. */
  | 'PROXY'
  /** The handshake failed, or the certificate is not trusted. */
  | 'TLS'
  /** The response is not valid HTTP, or its headers are too large. */
  | 'INVALID_RESPONSE'
  /** The server redirected too many times. */
  | 'TOO_MANY_REDIRECTS';

/** A request that failed. The message is the reason in a few words, such as `connection refused`, without the URL or any credentials. */
export class HttpError extends Error {
  override readonly name = 'HttpError';
  readonly code: HttpErrorCode;

  constructor(code: HttpErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** Describes an error of a socket, of OpenSSL or of the HTTP parser. `code` applies unless the error implies another one. */
export function toHttpError(error: unknown, code: HttpErrorCode = 'CONNECTION'): HttpError {
  if (error instanceof HttpError) return error;
  const original = errorCode(error) ?? '';
  // The parser's errors carry the bytes of the response, so they are no `cause`.
  if (original.startsWith('HPE_'))
    return new HttpError('INVALID_RESPONSE', 'the response is not valid HTTP');
  if (original === 'ERR_SSL_WRONG_VERSION_NUMBER' || original === 'ERR_SSL_PACKET_LENGTH_TOO_LONG')
    return new HttpError('TLS', 'the server does not speak TLS on this port');
  if (original.startsWith('ERR_SSL_')) {
    const reason = original.slice('ERR_SSL_'.length).toLowerCase().replaceAll('_', ' ');
    return new HttpError('TLS', `TLS failed: ${reason}`);
  }
  if (errorText(error) === 'socket hang up')
    return new HttpError(code, 'connection closed without a response');
  // Newer versions of Node.js suggest a flag for the system's trust store, which is in use already.
  const reason = systemErrorText(error).replace(/; if the root CA .*/, '');
  return new HttpError(code, printable(reason));
}

export function incompleteResponse(): HttpError {
  return new HttpError('CONNECTION', 'connection closed before the response was complete');
}
