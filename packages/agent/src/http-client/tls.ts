import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { isIP, type Socket } from 'node:net';
import {
  type ConnectionOptions,
  checkServerIdentity,
  connect,
  createSecureContext,
  type PeerCertificate,
  type SecureContext,
  type TLSSocket,
} from 'node:tls';
import { toHttpError } from './http-error.js';
import { trustedContext } from './trust-store.js';

export interface TrustOptions {
  /** A PEM file with the only certificates to trust, instead of the machine's. */
  readonly caFile?: string | undefined;
  /** Accepts any certificate. */
  readonly insecure?: boolean | undefined;
}

/** Node.js would otherwise create one for each connection. */
let insecureContext: SecureContext | undefined;

/**
 * Returns `tls.connect` options that verify the certificate of `host` against the machine's trust
 * store.
 */
export async function tlsOptions(
  host: string,
  { caFile, insecure = false }: TrustOptions = {},
): Promise<ConnectionOptions> {
  // SNI has no trailing dot, and is never an IP address (RFC 6066 §3).
  const name = host.replace(/\.$/, '');
  const servername = isIP(name) ? '' : name;
  if (insecure) {
    insecureContext ??= createSecureContext();
    return { servername, secureContext: insecureContext, rejectUnauthorized: false };
  }
  return {
    servername,
    secureContext: await trustedContext(caFile),
    checkServerIdentity: (_, certificate) => checkIdentity(name, certificate),
  };
}

/** Starts TLS on a connected socket. The socket is closed if that fails. */
export async function startTls(
  socket: Socket,
  options: ConnectionOptions,
  signal?: AbortSignal,
): Promise<TLSSocket> {
  const secure = connect({ ...options, socket });
  // The caller reports later socket errors. This listener keeps them from going unhandled until the
  // caller attaches its own.
  secure.on('error', () => socket.destroy());
  try {
    await once(secure, 'secureConnect', signal && { signal });
    return secure;
  } catch (error) {
    secure.destroy();
    socket.destroy();
    throw toHttpError(error, 'TLS');
  }
}

function checkIdentity(host: string, certificate: PeerCertificate): Error | undefined {
  const matches = isIP(host)
    ? new X509Certificate(certificate.raw).checkIP(host) !== undefined
    : checkServerIdentity(host, certificate) === undefined;
  return matches ? undefined : new Error(`the certificate is not valid for ${host}`);
}
