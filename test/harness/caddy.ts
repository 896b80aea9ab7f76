import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import type { ClientRequest } from 'node:http';
import { type RequestOptions, request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect } from 'vitest';
import { eventually } from './eventually.ts';
import { root } from './pages.ts';
import { freePort } from './ports.ts';
import { Running } from './processes.ts';

const script = join(root, 'packages/cli/systemd/tserf-caddy');

/** A Caddy with a local CA, which is started and reloaded as under systemd. */
export class Caddy {
  httpPort = 0;
  httpsPort = 0;
  readonly #dir: string;
  readonly #environment: Readonly<Record<string, string>>;
  #process: Running | undefined;

  constructor(parent: string, executable: string) {
    const dir = join(parent, 'caddy');
    mkdirSync(dir, { recursive: true });
    this.#dir = dir;
    this.#environment = {
      TSERF_CADDY: executable,
      TSERF_CADDYFILE: join(dir, 'own.caddy'),
      TSERF_CADDY_SITES_DIR: join(dir, 'sites'),
      TSERF_CADDY_RUN_DIR: dir,
      XDG_DATA_HOME: dir,
      XDG_CONFIG_HOME: dir,
    };
  }

  /** Returns the handler that gives it these sites. */
  plugin(sites: object): object {
    const variables = Object.entries(this.#environment).map((entry) => entry.join('='));
    const reload = `${variables.join(' ')} ${script} reload`;
    const ports = { http_port: this.httpPort, https_port: this.httpsPort };
    const dir = join(this.#dir, 'sites');
    return { use: '@tserf/handlers/caddy', with: { sites, dir, reload, ...ports } };
  }

  async start(): Promise<void> {
    this.httpPort ||= await freePort();
    this.httpsPort ||= await freePort();
    const caddyfile = `{
      http_port ${this.httpPort}
      https_port ${this.httpsPort}
      default_bind 127.0.0.1
      local_certs
      skip_install_trust
    }
    own.localhost {
      respond "my own site"
    }`;
    writeFileSync(join(this.#dir, 'own.caddy'), caddyfile);
    const running = new Running(script, ['run'], this.#environment);
    this.#process = running;
    await eventually(() => expect(running.stderr).toContain('serving initial configuration'), {
      withinMs: 60_000,
    });
  }

  async kill(): Promise<void> {
    await this.#process?.kill();
  }

  /** Starts a request to a site, whose certificate must be valid. */
  request(site: string, options: RequestOptions) {
    const ca = readFileSync(join(this.#dir, 'caddy/pki/authorities/local/root.crt'));
    const headers = { host: site, ...options.headers };
    return request({ host: '127.0.0.1', port: this.httpsPort, ca, ...options, headers });
  }

  /** Sends one POST request, which is never repeated. Resolves to the body. */
  async post(site: string, path = '/'): Promise<string> {
    return bodyOf(this.request(site, { method: 'POST', path }).end('order'));
  }

  /** Resolves to a site's home page. */
  async get(site: string): Promise<string> {
    return bodyOf(this.request(site, {}).end());
  }
}

async function bodyOf(sent: ClientRequest): Promise<string> {
  const [response] = await once(sent, 'response');
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
  return body;
}
