import { badValue, type Problems } from '../../config/config-error.js';
import { logSettings, type SystemSettings } from '../settings.js';

/** The syslog facilities that Serf accepts, with their numbers (RFC 3164 §4.1.1). */
export const facilities: Readonly<Record<string, number>> = {
  KERN: 0,
  USER: 1,
  MAIL: 2,
  DAEMON: 3,
  AUTH: 4,
  SYSLOG: 5,
  LPR: 6,
  NEWS: 7,
  UUCP: 8,
  CRON: 9,
  AUTHPRIV: 10,
  FTP: 11,
  LOCAL0: 16,
  LOCAL1: 17,
  LOCAL2: 18,
  LOCAL3: 19,
  LOCAL4: 20,
  LOCAL5: 21,
  LOCAL6: 22,
  LOCAL7: 23,
};

export function* syslogProblems(
  { enable_syslog, syslog_facility }: SystemSettings,
  isForOtherHost: boolean,
): Problems {
  if (enable_syslog && !isForOtherHost && process.platform === 'win32')
    yield badValue(
      ['enable_syslog'],
      "Windows has no syslog (remove 'enable_syslog', and redirect the agent's output to a file)",
    );
  const facility = (syslog_facility || logSettings.syslog_facility.default).toUpperCase();
  if (!enable_syslog || facility in facilities) return;
  const remedy = `choose one of ${Object.keys(facilities).join(' ')}`;
  const reason = `Syslog setup failed: invalid syslog facility: ${facility} (${remedy})`;
  yield badValue(['syslog_facility'], reason);
}
