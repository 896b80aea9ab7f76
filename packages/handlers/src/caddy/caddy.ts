import { readdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import {
  abortable,
  createPublicDir,
  joinHostPort,
  type KeptFiles,
  reasonOf,
  requestControl,
  unlessMissing,
  withSignal,
} from '@tserf/agent/experimental';
import { HttpError, httpRequest, runCommand, TserfError } from '@tserf/agent/plugin';
import { writeChecked } from '../shared/pool/checked-file.js';
import { sharedRead } from '../shared/shared-read.js';
import type { CaddyOptions } from './options.js';
import { digestHeader, type SitesFile, statusHost, statusPath } from './sites-file.js';

/** This path must match the scripts `tserf-control` and `tserf-caddy`. */
const systemDir = '/var/lib/tserf-caddy';

const reloadLimitMs = 60_000;
const answerLimitMs = 4_000;

/** `digest` identifies the sites that Caddy has loaded, if any. */
type Answer =
  | { readonly isRunning: true; readonly digest: string | undefined }
  | { readonly isRunning: false; readonly reason: string };

/** The Caddy on this machine. The agent has no access to its admin endpoint. */
export class Caddy {
  readonly dir: string;
  hasDir = false;
  /** Whether an attempt to load this plugin's sites has succeeded or failed. */
  hasOutcome = false;
  readonly #file: string;
  readonly #kept: KeptFiles;
  readonly #address: string;
  readonly #reloadCommand: string | undefined;
  /** The digest of the last reload, until Caddy has confirmed it. */
  #unconfirmed: string | undefined;
  /** The digest of the last successful `load`. */
  #loaded: string | undefined;
  readonly #sharedRequest = sharedRead((path: string) => this.#request(path));

  constructor({ dir, reload, address, http_port }: CaddyOptions, kept: KeptFiles) {
    this.dir = resolve(dir ?? systemDir);
    this.#file = join(this.dir, 'sites.caddy');
    this.#kept = kept;
    this.#address = joinHostPort(address, http_port);
    this.#reloadCommand = reload;
  }

  async createDir(signal: AbortSignal): Promise<void> {
    if ((await unlessMissing(readdir(this.dir))) === undefined) {
      if (this.#reloadCommand === undefined) await requestControl(['caddy', 'add'], { signal });
      else await createPublicDir(this.dir);
    }
    this.hasDir = true;
  }

  /**
   * Makes Caddy serve these sites, and resolves to whether that took a reload. If Caddy refuses
   * them, the previous file is restored, so that it can still start.
   *
   * @throws {TserfError} With the code `UNREACHABLE` if the file is in place, but Caddy doesn't answer.
   */
  async load({ text, digest }: SitesFile, signal: AbortSignal): Promise<boolean> {
    let hasReloaded = false;
    const reload = async () => {
      await withSignal([signal], reloadLimitMs, (limit) => this.#reload(limit));
      this.#unconfirmed = digest;
      hasReloaded = true;
    };
    await writeChecked({ file: this.#file, kept: this.#kept, validate: reload }, text, signal);
    let answer = await this.#ask(statusPath(), signal);
    // Reloads lose requests, so one that hasn't helped is not repeated.
    if (answer.isRunning && answer.digest !== digest && this.#unconfirmed !== digest) {
      await reload();
      answer = await this.#ask(statusPath(), signal);
    }
    if (!answer.isRunning) throw new TserfError('UNREACHABLE', answer.reason);
    if (answer.digest !== digest)
      throw new TserfError(
        'MISCONFIGURED',
        `the server on ${this.#address} has not loaded ${this.#file} (check 'http_port', and that Caddy imports the file)`,
      );
    this.#unconfirmed = undefined;
    this.#loaded = digest;
    return hasReloaded;
  }

  /** Whether Caddy still has the sites that `load` gave it. Rejects if it doesn't answer in time. */
  async hasAllSites(signal: AbortSignal): Promise<boolean> {
    if (this.#loaded === undefined) return false;
    const answer = await this.#ask(statusPath(), signal);
    return answer.isRunning && answer.digest === this.#loaded;
  }

  /** Undefined if Caddy follows the markers of this service. Rejects if it doesn't answer. */
  async whyUnrouted(service: string, signal: AbortSignal): Promise<string | undefined> {
    if (await this.hasAllSites(signal)) return undefined;
    const answer = await this.#ask(statusPath(service), signal);
    if (!answer.isRunning) return answer.reason;
    return answer.digest === undefined ? 'Caddy has not loaded the site' : undefined;
  }

  async #reload(signal: AbortSignal): Promise<void> {
    if (this.#reloadCommand === undefined) await requestControl(['caddy', 'reload'], { signal });
    else
      await runCommand(this.#reloadCommand, {
        name: "the 'reload' command",
        signal,
        timeoutMs: reloadLimitMs,
      });
  }

  #ask(path: string, signal: AbortSignal): Promise<Answer> {
    return abortable(signal, () => this.#sharedRequest(path));
  }

  async #request(path: string): Promise<Answer> {
    const options = { headers: { host: statusHost }, direct: true, redirects: 'none' } as const;
    try {
      const response = await withSignal([], answerLimitMs, (signal) =>
        httpRequest(`http://${this.#address}${path}`, { ...options, signal }),
      );
      response.close();
      return { isRunning: true, digest: response.headers[digestHeader] };
    } catch (cause) {
      const reason = `Caddy does not answer on ${this.#address}: ${reasonOf(cause)}`;
      const remedy = this.#reloadCommand === undefined ? ' (run: systemctl restart caddy)' : '';
      if (cause instanceof HttpError && cause.code === 'CONNECTION')
        return { isRunning: false, reason: reason + remedy };
      throw new TserfError('UNREACHABLE', reason, { cause });
    }
  }
}
