import { readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { root } from './pages.ts';
import { freePort } from './ports.ts';
import { Running } from './processes.ts';

/** A site's HAProxy, configured as in the `load-balancer` example. */
export class Haproxy {
  /** The path of its configuration. */
  readonly config: string;
  /** The handler that feeds it the members tagged `role=web`. */
  readonly plugin: object;
  /** The shop's public port, which stays the same across restarts. */
  port = 0;
  readonly #dir: string;
  readonly #socket: string;
  #process: Running | undefined;

  /** @param pool Additional handler options. */
  constructor(dir: string, pool: object = { service: 'shop' }) {
    this.#dir = dir;
    this.#socket = join(dir, 'haproxy.sock');
    this.config = join(dir, 'haproxy.cfg');
    const haproxy = { socket: this.#socket, backend: 'web', state: join(dir, 'web.state') };
    this.plugin = {
      use: '@tserf/handlers/load-balancer',
      with: { select: { role: 'web' }, port: 'http', haproxy, ...pool },
    };
  }

  /** Sending SIGUSR2 to this process reloads the configuration. */
  get pid(): number | undefined {
    return this.#process?.pid;
  }

  async start(change = (config: string) => config): Promise<void> {
    this.port ||= await freePort();
    const config = readFileSync(join(root, 'examples/load-balancer/haproxy.cfg'), 'utf8')
      .replace('10.0.0.5:8000', `127.0.0.1:${this.port}`)
      .replace('/run/haproxy/admin.sock', this.#socket)
      .replace('/var/lib/tserf', this.#dir)
      .replace('inter 1s', 'inter 250ms');
    writeFileSync(this.config, change(config));
    this.#process = new Running('haproxy', ['-W', '-db', '-f', this.config]);
  }

  /** Returns the ports of the servers that are neither draining nor in maintenance. */
  async ports(): Promise<number[]> {
    const socket = connect(this.#socket);
    socket.write('show servers state web\n');
    const [, header = [], ...rows] = (await text(socket))
      .split('\n')
      .map((line) => line.replace('# ', '').split(' '));
    const numberIn = (row: string[], column: string) => Number(row[header.indexOf(column)]);
    // Flag 4 only means that the slot was disabled in the configuration, and is never cleared.
    const enabled = rows.filter((row) => [0, 4].includes(numberIn(row, 'srv_admin_state')));
    return enabled.map((row) => numberIn(row, 'srv_port'));
  }

  async kill(): Promise<void> {
    await this.#process?.kill();
  }
}
