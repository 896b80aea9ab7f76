import { TserfError } from '@tserf/agent/plugin';

/** One server of a backend, as `show servers state` lists it. */
export interface HaproxyServer {
  /** Qualified with its backend, as in `web/web1`. */
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly weight: number;
  /** The server is in maintenance, so it gets no requests or health checks. */
  readonly isDisabled: boolean;
  /** The server only gets requests from clients with a sticky session. */
  readonly isDraining: boolean;
  readonly isUp: boolean;
  readonly hasChecks: boolean;
  /** How long the server has been up, down or in maintenance. */
  readonly unchangedForMs: number;
}

/**
 * The host name in the `server-template` line. It marks the servers that belong to this plugin;
 * HAProxy never resolves it.
 */
const templateHost = 'tserf';

/** Bits of `srv_admin_state` and `srv_check_state`. */
const forcedMaintenance = 0x01;
const forcedDrain = 0x08;
const checksEnabled = 0x04;

/**
 * Parses the output of `show servers state BACKEND`, keeping only the servers from this plugin's
 * template.
 *
 * @throws {TserfError} If the output is not a table, or contains no such servers.
 */
export function parseServers(response: string, backend: string): HaproxyServer[] {
  const [, header = '', ...rows] = response.split('\n');
  const columns = header.replace(/^# /, '').split(' ');
  if (!columns.includes('srv_name'))
    throw new TserfError(
      'FAILED',
      `cannot read backend '${backend}': ${response.trim() || 'empty response'}`,
    );
  const servers = rows
    .filter((row) => row.trim() !== '')
    .map((row) => {
      const fields = row.split(' ');
      return (column: string) => fields[columns.indexOf(column)] ?? '';
    })
    .filter((field) => field('srv_fqdn') === templateHost)
    .map((field) => {
      const state = Number(field('srv_admin_state'));
      return {
        name: `${field('be_name')}/${field('srv_name')}`,
        host: field('srv_addr'),
        port: Number(field('srv_port')),
        weight: Number(field('srv_uweight')),
        isDisabled: (state & forcedMaintenance) !== 0,
        isDraining: (state & forcedDrain) !== 0,
        isUp: field('srv_op_state') !== '0',
        hasChecks: (Number(field('srv_check_state')) & checksEnabled) !== 0,
        unchangedForMs: Number(field('srv_time_since_last_change')) * 1_000,
      };
    });
  if (servers.length > 0) return servers;
  const line = `server-template ${backend} 20 ${templateHost}:80 init-addr last,0.0.0.0 disabled`;
  throw new TserfError(
    'MISCONFIGURED',
    `backend '${backend}' has no servers for this plugin. Add the line: ${line}`,
  );
}
