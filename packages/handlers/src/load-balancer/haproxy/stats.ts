import { TserfError } from '@tserf/agent/plugin';
import { addressOf } from '../../shared/pool/back-ends.js';
import type { PoolContents, ServerUse } from '../../shared/pool/pool-report.js';
import { isFree } from './next-commands.js';
import type { HaproxyServer } from './servers.js';

/** Returns a column of one server's statistics. */
type Row = (column: string) => string;

/**
 * Combines the servers of a backend with the output of `show stat`.
 *
 * @param options `countsAll` means that no other HAProxy process has requests in progress.
 * @throws {TserfError} If the statistics lack a server.
 */
export function contentsOf(
  slots: readonly HaproxyServer[],
  stats: string,
  { countsAll }: { readonly countsAll: boolean },
): PoolContents {
  const rows = parseStats(stats);
  const servers = new Map<string, ServerUse>();
  // A free slot keeps its last address. Slots in use take priority, so they are inserted last.
  for (const slot of slots.toSorted((a, b) => Number(isFree(b)) - Number(isFree(a)))) {
    const row = rows.get(slot.name);
    if (row === undefined) throw new TserfError('FAILED', `no statistics for ${slot.name}`);
    const address = addressOf(slot);
    const requests =
      Number(row('scur')) + Number(row('qcur')) + (servers.get(address)?.requests ?? 0);
    servers.set(address, {
      ...useOf(slot, row),
      // In any state but maintenance, sticky sessions can bring new requests at any time.
      ...(countsAll && slot.isDisabled && { requests }),
      isRestorable: slot.hasChecks,
    });
  }
  const whyFull = slots.some(isFree) ? undefined : 'its server-template has no free slot';
  return { state: 'up', servers, whyFull, whyFixed: whyFull };
}

function useOf(slot: HaproxyServer, row: Row): ServerUse {
  const status = row('status');
  if (isFree(slot)) return { state: 'removed' };
  if (/^(MAINT|DRAIN|NOLB)/.test(status))
    return { state: 'excluded', reason: `it is set to ${status}` };
  // The plugin is halfway through adding or removing it.
  if (slot.weight === 0) return { state: 'checking' };
  if (status === 'UP' || status === 'no check') return { state: 'used' };
  if (status === 'DOWN (agent)') return { state: 'rejected', reason: 'its agent check says down' };
  // A new server is `UP 1/3` or `DOWN` before any check, and `DOWN 1/2` on its way up.
  if (status !== 'DOWN' || /INI|UNK|OK/.test(row('check_status'))) return { state: 'checking' };
  const detail = row('check_code') || row('last_chk').replace(/ at (initial|step) .*/, '');
  const problem = row('check_desc') || 'it is marked as down';
  return { state: 'rejected', reason: detail ? `${problem} (${detail})` : problem };
}

/** Returns the rows by qualified server name. */
function parseStats(csv: string): Map<string, Row> {
  const [columns = [], ...lines] = csv.replace(/^# /, '').split('\n').map(fieldsOf);
  return new Map(
    lines.map((fields) => {
      const row: Row = (column) => fields[columns.indexOf(column)] ?? '';
      return [`${row('pxname')}/${row('svname')}`, row];
    }),
  );
}

/** HAProxy ends every field with a comma, and quotes those that contain one. */
function fieldsOf(line: string): string[] {
  return Array.from(
    line.matchAll(/"((?:[^"]|"")*)",|([^,]*),/g),
    ([, quoted, plain = '']) => quoted?.replaceAll('""', '"') ?? plain,
  );
}
