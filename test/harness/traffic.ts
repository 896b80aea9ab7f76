import { type RequestOptions, request } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';

/** Sends one HTTP request on a new connection. Resolves to the body. */
export function get(port: number, path = '/', options: RequestOptions = {}): Promise<string> {
  return new Promise((resolve, reject) => {
    const target = { host: '127.0.0.1', port, path, agent: false, ...options };
    const sent = request(target, (response) => {
      let body = '';
      response.setEncoding('utf8').on('data', (text: string) => (body += text));
      response.on('error', reject);
      response.on('end', () => {
        if (response.statusCode === 200) resolve(body);
        else reject(new Error(`status ${response.statusCode}`));
      });
    });
    sent.on('error', reject);
    sent.end();
  });
}

/** Sends a request every few milliseconds until it is stopped. */
export class Traffic {
  /** The failed requests since the last `reset`, with their reasons. */
  failures: string[] = [];
  /** Number of requests that each backend has answered since the last `reset`. */
  served: Record<string, number> = {};
  /** Number of requests that were in flight on a killed server. They don't count as failures. */
  excused = 0;
  readonly #waiting = new Map<{ isExcused: boolean }, Promise<unknown>>();
  #kills = 0;
  readonly #stopping = new AbortController();
  readonly #finished: Promise<void>;

  constructor(port: number, { path = '/', everyMs = 10, request = {} as RequestOptions } = {}) {
    this.#finished = this.#run(() => get(port, path, request), everyMs);
  }

  /** Kills a server. In-flight requests may be aborted, which HAProxy reports as status 502. */
  async excuse(kill: () => Promise<void>): Promise<void> {
    this.#kills += 1;
    for (const request of this.#waiting.keys()) request.isExcused = true;
    await kill().finally(() => {
      this.#kills -= 1;
    });
  }

  reset(): void {
    this.failures = [];
    this.served = {};
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#finished;
  }

  async #run(send: () => Promise<string>, everyMs: number): Promise<void> {
    while (!this.#stopping.signal.aborted) {
      const request = { isExcused: this.#kills > 0 };
      const answered = send().then(
        (name) => {
          this.served[name] = (this.served[name] ?? 0) + 1;
        },
        (error) => {
          if (request.isExcused && error.message === 'status 502') this.excused += 1;
          else this.failures.push(`${new Date().toISOString()} ${error}`);
        },
      );
      this.#waiting.set(
        request,
        answered.finally(() => this.#waiting.delete(request)),
      );
      await sleep(everyMs);
    }
    await Promise.all(this.#waiting.values());
  }
}
