import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { freePort } from '../../harness/ports.ts';
import { Running } from '../../harness/processes.ts';
import type { Release } from './episode.ts';

/**
 * Runs the app on one server, as a service manager would: the app outlives the agent, and the
 * `after` hook asks for its restart. A hook that is killed while it waits restarts nothing.
 */
export class App {
  readonly node: string;
  readonly host: string;
  readonly port: number;
  readonly dir: string;
  /** The `after` hook. */
  readonly hook: string;
  readonly #hooks = createServer((_, response) => this.#runHook(response));
  #process: Running | undefined;

  static async create(node: string, host: string, dir: string): Promise<App> {
    return new App(node, host, dir, await freePort(), await freePort());
  }

  private constructor(node: string, host: string, dir: string, port: number, hookPort: number) {
    this.node = node;
    this.host = host;
    this.dir = dir;
    this.port = port;
    this.hook = `curl -fsS --noproxy '*' http://127.0.0.1:${hookPort}/`;
    this.#hooks.listen(hookPort, '127.0.0.1');
  }

  /** Resolves when the next hook starts. */
  async hookStarted(signal: AbortSignal): Promise<void> {
    await once(this.#hooks, 'request', { signal });
  }

  /** Starts the release that `current` points to, unless the app is running. */
  start(): void {
    if (this.#process?.alive || !this.#hooks.listening) return;
    const script = join(this.dir, 'current', 'shop.mjs');
    this.#process = new Running(process.execPath, [script, this.node, this.host, `${this.port}`]);
  }

  async kill(): Promise<void> {
    await this.#process?.kill();
  }

  async close(): Promise<void> {
    this.#hooks.close().closeAllConnections();
    await this.kill();
  }

  #runHook(response: ServerResponse): void {
    const file = join(this.dir, 'current', 'release.json');
    const { flaw, hookMs = 0 }: Release = JSON.parse(readFileSync(file, 'utf8'));
    if (flaw === 'hook-hangs') return;
    const timer = setTimeout(async () => {
      await this.kill();
      this.start();
      response.end();
    }, hookMs);
    response.on('close', () => clearTimeout(timer));
  }
}
