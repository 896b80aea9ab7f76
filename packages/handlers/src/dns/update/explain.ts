import { formatGoDuration } from '@tserf/agent/experimental';
import type { SignatureReport, TsigKey } from './tsig.js';

/** Explains a TSIG error (RFC 8945 §5.2). */
function explainSignature({ error, serverTime }: SignatureReport, key: TsigKey): string {
  switch (error) {
    case 16:
      return `the server rejected the signature (BADSIG): compare update.key.secret with the secret of the key '${key.name}' on the server`;
    case 17:
      return `the server has no key '${key.name}' for ${key.algorithm} (BADKEY): compare update.key.name and update.key.algorithm with the server's configuration`;
    case 18:
      return `the clocks of this machine and of the server differ${differenceTo(serverTime)} (BADTIME): correct whichever clock is wrong, for example with NTP`;
    default:
      return `the server rejected the signature (TSIG error ${error})`;
  }
}

const explanations: Readonly<Record<number, string>> = {
  1: 'the server could not parse the request (FORMERR)',
  2: 'the server failed to process the request (SERVFAIL): see its log. Common causes are a zone that failed to load, an unwritable directory, and too many records for one name',
  4: 'the server does not support updates (NOTIMP)',
  5: 'the server refused the request (REFUSED): check that it hosts the zone and that the key is allowed to update and query it (in BIND: allow-update or update-policy)',
  9: 'the server is not the primary for the zone, or did not accept the key (NOTAUTH): check the name of the zone, update.server and update.key',
  10: 'a record is outside the zone (NOTZONE)',
};

/**
 * Explains why a request failed, or returns undefined if it succeeded. `code` is the response code.
 */
export function explain(code: number, report: SignatureReport, key: TsigKey): string | undefined {
  if (report.error !== 0) return explainSignature(report, key);
  const noSuchName = 3;
  if (code !== 0 && code !== noSuchName)
    return explanations[code] ?? `the server returned error code ${code}`;
  return report.isSigned
    ? undefined
    : 'the response has no signature: check that the server supports TSIG';
}

function differenceTo(serverTime: number | undefined): string {
  if (serverTime === undefined) return '';
  // Servers tolerate five minutes of skew, so round to minutes.
  const minutes = Math.round(Math.abs(serverTime * 1_000 - Date.now()) / 60_000);
  return ` by ${formatGoDuration(minutes * 60_000)}`;
}
