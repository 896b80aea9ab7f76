import { readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { root } from '../harness/pages.ts';
import { freePort } from '../harness/ports.ts';
import { Running } from '../harness/processes.ts';

/** The HAProxy of a site, with the configuration of the example `load-balancer`. */
export class Haproxy {
  /** The path of its configuration. */
  readonly config: string;
  /** The handler that gives it the members with the tag `role=web`. */
  readonly plugin: object;
  /** Where customers reach the shop, also after a restart. */
  port = 0;
  readonly #folder: string;
  readonly #socket: string;
  #process: Running | undefined;

  /** @param pool Further options of the handler. */
  constructor(folder: string, pool: object = { service: 'shop' }) {
    this.#folder = folder;
    this.#socket = join(folder, 'haproxy.sock');
    this.config = join(folder, 'haproxy.cfg');
    const haproxy = { socket: this.#socket, backend: 'web', state: join(folder, 'web.state') };
    this.plugin = {
      use: '@tserf/handlers/load-balancer',
      with: { select: { role: 'web' }, port: 'http', haproxy, ...pool },
    };
  }

  /** The signal USR2 to this process reloads the configuration. */
  get pid(): number | undefined {
    return this.#process?.pid;
  }

  async start(change = (config: string) => config): Promise<void> {
    this.port ||= await freePort();
    const config = readFileSync(join(root, 'examples/load-balancer/haproxy.cfg'), 'utf8')
      .replace('10.0.0.5:8000', `127.0.0.1:${this.port}`)
      .replace('/run/haproxy/admin.sock', this.#socket)
      .replace('/var/lib/tserf', this.#folder)
      .replace('inter 1s', 'inter 250ms');
    writeFileSync(this.config, change(config));
    this.#process = new Running('haproxy', ['-W', '-db', '-f', this.config]);
  }

  /** The ports of the servers that are neither draining nor in maintenance. */
  async ports(): Promise<number[]> {
    const socket = connect(this.#socket);
    socket.write('show servers state web\n');
    const [, header = [], ...rows] = (await text(socket))
      .split('\n')
      .map((line) => line.replace('# ', '').split(' '));
    const numberIn = (row: string[], column: string) => Number(row[header.indexOf(column)]);
    // The flag 4 only says that the configuration has disabled the slot, and stays set.
    const enabled = rows.filter((row) => [0, 4].includes(numberIn(row, 'srv_admin_state')));
    return enabled.map((row) => numberIn(row, 'srv_port'));
  }

  async kill(): Promise<void> {
    await this.#process?.kill();
  }
}
