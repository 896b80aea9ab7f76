import type { HandlerContext, HandlerFunctions } from '@tserf/agent/plugin';
import { after, errorCode, joinHostPort, systemErrorText, type Timer } from '@tserf/core/internal';
import { problemText } from '../shared/problem-text.js';
import type { Options } from './options.js';
import { RecordTable } from './record-table.js';
import { labelOf, recordsOf } from './records.js';
import { respond } from './respond.js';
import { DnsServer } from './server.js';

/** Usable without root and rarely taken. */
const defaultPort = 5300;
/** Problems with names are logged by then, also if no client asks. */
const reportDelayMs = 1_000;

/** A DNS server that answers with the records of the living members. */
export class NameServer implements HandlerFunctions {
  readonly #context: HandlerContext<Options>;
  /** Undefined after a change: it is made again for the next query. */
  #table: RecordTable | undefined;
  #reporting: Timer | undefined;
  #server: DnsServer | undefined;

  /** Rejects if the address cannot be used. */
  static async start(context: HandlerContext<Options>): Promise<NameServer> {
    const { listen: host = '127.0.0.1', port = defaultPort, zone } = context.options;
    const nameServer = new NameServer(context);
    const address = joinHostPort(host, port);
    try {
      nameServer.#server = await DnsServer.start({
        host,
        port,
        respond: (query, transport) => respond(query, nameServer.#records(), transport),
        onError: (error) => context.log.warn(`error on ${address}: ${systemErrorText(error)}`),
      });
    } catch (cause) {
      const hint =
        errorCode(cause) === 'EACCES' ? '; ports below 1024 need root or CAP_NET_BIND_SERVICE' : '';
      throw new Error(`cannot listen on ${address}: ${systemErrorText(cause)}${hint}`, { cause });
    }
    context.log.info(`answers for ${zone} on ${address}`);
    nameServer.onMembers();
    return nameServer;
  }

  private constructor(context: HandlerContext<Options>) {
    this.#context = context;
  }

  onMembers(): void {
    this.#table = undefined;
    this.#reporting ??= after(reportDelayMs, () => {
      this.#reporting = undefined;
      this.#records();
    });
  }

  async stop(): Promise<void> {
    this.#reporting?.cancel();
    await this.#server?.stop();
  }

  #records(): RecordTable {
    if (this.#table !== undefined) return this.#table;
    const { options, members, self } = this.#context;
    const { records, problems } = recordsOf(members(), options);
    this.#context.problem(problemText(problems));
    this.#table = new RecordTable(records, {
      zones: [options.zone, ...options.reverse_zones],
      ttl: options.ttl,
      serverName: `${labelOf(self.name) || 'ns'}.node.${options.zone}`,
      serial: Math.floor(Date.now() / 1_000),
    });
    return this.#table;
  }
}
