import {
  after,
  errorCode,
  joinHostPort,
  problemText,
  systemErrorText,
  type Timer,
} from '@tserf/agent/experimental';
import { type HandlerContext, type HandlerFunctions, TserfError } from '@tserf/agent/plugin';
import type { Options } from './options.js';
import { DnsRecordTable } from './record-table.js';
import { labelOf, recordsOf } from './records.js';
import { respond } from './respond.js';
import { listen } from './server.js';

/** An unprivileged port that is rarely in use. */
const defaultPort = 5300;
/** Naming problems are logged after this delay, even if no query arrives. */
const reportDelayMs = 1_000;

/**
 * Starts a DNS server that serves the live members' records. Rejects if it cannot listen on the
 * address.
 */
export async function startNameServer(context: HandlerContext<Options>): Promise<HandlerFunctions> {
  const { listen: host = '127.0.0.1', port = defaultPort, zone } = context.options;
  const address = joinHostPort(host, port);
  /** Invalidated on every membership change, and rebuilt for the next query. */
  let table: DnsRecordTable | undefined;
  let reporting: Timer | undefined;
  const currentTable = () => {
    table ??= tableOf(context);
    return table;
  };
  const onMembers = () => {
    table = undefined;
    reporting ??= after(reportDelayMs, () => {
      reporting = undefined;
      currentTable();
    });
  };
  const stopListening = await listen({
    host,
    port,
    respond: (query, transport) => respond(query, currentTable(), transport),
    onError: (error) => context.log.warn(`error on ${address}: ${systemErrorText(error)}`),
  }).catch((cause) => {
    const hint =
      errorCode(cause) === 'EACCES' ? '; ports below 1024 need root or CAP_NET_BIND_SERVICE' : '';
    throw new TserfError(
      'FAILED',
      `cannot listen on ${address}: ${systemErrorText(cause)}${hint}`,
      { cause },
    );
  });
  context.log.info(`serving ${zone} on ${address}`);
  onMembers();
  return {
    onMembers,
    stop() {
      reporting?.cancel();
      return stopListening();
    },
  };
}

/** Builds the record table, and reports members and roles that have no DNS name. */
function tableOf({ options, members, self, problem }: HandlerContext<Options>): DnsRecordTable {
  const { records, problems } = recordsOf(members(), options);
  problem(problemText(problems));
  return new DnsRecordTable(records, {
    zones: [options.zone, ...options.reverse_zones],
    ttl: options.ttl / 1_000,
    serverName: `${labelOf(self.name) || 'ns'}.node.${options.zone}`,
    serial: Math.floor(Date.now() / 1_000),
  });
}
