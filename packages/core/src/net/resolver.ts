import { Resolver as DnsResolver, lookup } from 'node:dns/promises';
import { errorCode } from '../common/error-text.js';
import { AddressError } from '../common/host-port.js';
import { after } from '../common/timer.js';
import { isHostName, unknownHost } from './host-name.js';
import { canonicalIp } from './ip.js';

/**
 * The two ways to resolve a name: the system resolver (with hosts file and search list), and direct
 * DNS queries.
 */
export interface NameSources {
  readonly system: (name: string) => Promise<readonly string[]>;
  readonly nameServer: (name: string) => Promise<readonly string[]>;
}

export interface ResolverOptions {
  /** The timeout for a lookup. */
  readonly deadlineMs: number;
  /**
   * How long to wait for the system resolver before also querying DNS directly. The system resolver
   * only runs a few lookups at a time, so a few slow names can block all others.
   */
  readonly fallbackAfterMs: number;
}

const defaults: ResolverOptions = { deadlineMs: 5_000, fallbackAfterMs: 500 };

/**
 * Resolves host names. Concurrent requests for a name share one lookup. Every lookup has a
 * deadline, and an unresponsive DNS server only briefly delays other names.
 */
export class Resolver {
  readonly #sources: NameSources;
  readonly #options: ResolverOptions;
  readonly #inFlight = new Map<string, Promise<readonly string[]>>();
  /**
   * System lookups in progress, by name. They can't be canceled and may outlive their deadline, and
   * starting a second one for the same name wouldn't help.
   */
  readonly #system = new Map<string, Promise<readonly string[]>>();

  constructor(sources: NameSources = defaultSources, options: Partial<ResolverOptions> = {}) {
    this.#sources = sources;
    this.#options = { ...defaults, ...options };
  }

  /**
   * Resolves to all addresses of `host`, canonical and without duplicates. Rejects with an
   * AddressError.
   */
  async addressesOf(host: string): Promise<readonly string[]> {
    const literal = canonicalIp(host);
    if (literal !== undefined) return [literal];
    if (!isHostName(host)) throw unknownHost(host);

    const running = this.#inFlight.get(host);
    if (running !== undefined) return running;
    const started = this.#resolve(host).finally(() => this.#inFlight.delete(host));
    this.#inFlight.set(host, started);
    return started;
  }

  #resolve(host: string): Promise<readonly string[]> {
    return new Promise((resolve, reject) => {
      const settle = (found: readonly string[] | undefined, error?: AddressError): void => {
        fallback.cancel();
        deadline.cancel();
        if (found !== undefined) resolve(found);
        else reject(error ?? unknownHost(host));
      };
      const deadline = after(this.#options.deadlineMs, () =>
        settle(undefined, new AddressError(`lookup ${host}: i/o timeout`)),
      );
      const fallback = after(this.#options.fallbackAfterMs, () => {
        this.#sources.nameServer(host).then(
          (found) => found.length > 0 && settle(canonical(found)),
          // The name may still be in the hosts file or need the search list, so wait for the system
          // resolver.
          () => undefined,
        );
      });
      this.#askSystem(host).then(
        (found) => settle(found.length > 0 ? canonical(found) : undefined),
        (error: unknown) => settle(undefined, lookupError(host, error)),
      );
    });
  }

  #askSystem(host: string): Promise<readonly string[]> {
    const running = this.#system.get(host);
    if (running !== undefined) return running;
    const started = this.#sources.system(host).finally(() => this.#system.delete(host));
    this.#system.set(host, started);
    return started;
  }
}

const defaultSources: NameSources = {
  system: async (name) => (await lookup(name, { all: true, verbatim: true })).map(addressOf),
  nameServer: async (name) => {
    const resolver = new DnsResolver({ timeout: 1_000, tries: 2 });
    const answers = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)]);
    return answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []));
  },
};

function addressOf({ address }: { address: string }): string {
  return address;
}

function canonical(addresses: readonly string[]): readonly string[] {
  const known = addresses.map(canonicalIp).filter((address) => address !== undefined);
  return [...new Set(known)];
}

function lookupError(host: string, cause: unknown): AddressError {
  return errorCode(cause) === 'EAI_AGAIN'
    ? new AddressError(`lookup ${host}: server misbehaving`, { cause })
    : unknownHost(host, cause);
}
