import { request } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { createSecureContext, type SecureContext } from 'node:tls';
import { siteName } from './debian-site.ts';

const everyMs = 50;
const timeoutMs = 60_000;

/** Without a limit, requests would pile up on a busy machine until they time out. */
const pendingLimit = 4;

/**
 * Uses an app such as `notes` over HTTPS until stopped. Two out of five requests add a note.
 * Requests are never retried.
 */
export class Visitors {
  /** The failed requests, with their reasons. */
  readonly failures: string[] = [];
  /** Number of notes that the app has confirmed. */
  saved = 0;
  /** The responses to `GET /`, oldest first. */
  readonly pages: string[] = [];
  readonly #address: string;
  readonly #domain: string;
  readonly #trust: SecureContext;
  readonly #pending = new Map<{ isExcused: boolean }, Promise<unknown>>();
  readonly #finished: Promise<void>;
  #isDown = false;
  #isStopped = false;

  /** @param ca The CA certificate in PEM format. */
  constructor(address: string, ca: string, domain = siteName) {
    this.#domain = domain;
    this.#address = address;
    this.#trust = createSecureContext({ ca });
    this.#finished = this.#run();
  }

  /** Runs `outage`, and ignores failures of the requests that overlap with it. */
  async excuse(outage: () => Promise<void>): Promise<void> {
    this.#isDown = true;
    for (const visit of this.#pending.keys()) visit.isExcused = true;
    await outage().finally(() => {
      this.#isDown = false;
    });
  }

  /** Resolves when all in-flight requests have finished. */
  async settle(): Promise<void> {
    await Promise.all(this.#pending.values());
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#finished;
  }

  async #run(): Promise<void> {
    for (let count = 0; !this.#isStopped; count++) {
      const visit = { isExcused: this.#isDown };
      const startedAt = new Date().toISOString();
      const finished = this.#visit(count)
        .catch((error) => {
          if (!visit.isExcused) this.failures.push(`${startedAt} ${error}`);
        })
        .finally(() => this.#pending.delete(visit));
      this.#pending.set(visit, finished);
      await sleep(everyMs);
      if (this.#pending.size >= pendingLimit) await Promise.race(this.#pending.values());
    }
    await this.settle();
  }

  async #visit(count: number): Promise<void> {
    // Five is coprime with the number of servers, so round robin sends both kinds of request to
    // every server.
    if (count % 5 < 3) {
      this.pages.push(await this.#send('GET', '/'));
    } else {
      await this.#send('POST', '/notes', `body=${count}`);
      this.saved += 1;
    }
  }

  #send(method: string, path: string, form?: string): Promise<string> {
    const options = {
      host: this.#address,
      servername: this.#domain,
      secureContext: this.#trust,
      method,
      path,
      headers: { host: this.#domain, 'content-type': 'application/x-www-form-urlencoded' },
      agent: false,
      signal: AbortSignal.timeout(timeoutMs),
    };
    return new Promise((resolve, reject) => {
      const sent = request(options, (response) => {
        let body = '';
        response.setEncoding('utf8').on('data', (text: string) => (body += text));
        response.on('error', reject);
        response.on('end', () => {
          const { statusCode = 0 } = response;
          if (statusCode < 300) resolve(body.trim());
          else reject(new Error(`${method} ${path}: status ${statusCode}`));
        });
      });
      sent.on('error', reject).end(form);
    });
  }
}
