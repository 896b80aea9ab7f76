import { once } from 'node:events';
import { connect } from 'node:tls';
import { errorCode, type PoolSite, tlsOptions } from '@tserf/agent/experimental';

export interface Certificate {
  readonly issuer: string;
  readonly fromMs: number;
  readonly untilMs: number;
  readonly isTrusted: boolean;
}

const warningMs = 14 * 86_400_000;

/** Resolves to the certificate that the server at `host` has for a site, if it has one. */
export async function readCertificate(
  { hostname, port }: URL,
  host: string,
  signal: AbortSignal,
): Promise<Certificate | undefined> {
  const options = { ...(await tlsOptions(hostname)), rejectUnauthorized: false };
  const socket = connect({ ...options, host, port: Number(port || 443) });
  try {
    await once(socket, 'secureConnect', { signal });
    const { issuer, valid_from, valid_to } = socket.getPeerCertificate();
    return {
      issuer: String(issuer?.CN ?? issuer?.O ?? 'an unnamed CA'),
      fromMs: Date.parse(valid_from),
      untilMs: Date.parse(valid_to),
      isTrusted: socket.authorized,
    };
  } catch (error) {
    // This is how Caddy ends a handshake for which it has no certificate.
    if (errorCode(error) === 'ERR_SSL_TLSV1_ALERT_INTERNAL_ERROR') return undefined;
    throw error;
  } finally {
    socket.destroy();
  }
}

/** Says what a certificate means for a site that otherwise works. */
export function judgeCertificate(
  certificate: Certificate | undefined,
  nowMs: number,
): Omit<PoolSite, 'url'> {
  const advice = '(see: journalctl -u caddy)';
  if (certificate === undefined)
    return { state: 'down', reason: `Caddy has no certificate for it yet ${advice}` };
  const { issuer, fromMs, untilMs, isTrusted } = certificate;
  const time = `${new Date(untilMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
  if (untilMs <= nowMs)
    return { state: 'down', reason: `its certificate expired on ${time} ${advice}` };
  // Caddy renews a certificate when a third of its lifetime is left, which may be a few hours.
  if (untilMs - nowMs < Math.min(warningMs, (untilMs - fromMs) / 6))
    return { state: 'up', warning: `its certificate expires on ${time} ${advice}` };
  if (isTrusted) return { state: 'up' };
  // A private CA is a choice, and the visitors may well trust it.
  return { state: 'up', hint: `browsers may not trust its certificate, from ${issuer}` };
}
