import { leaseLimits } from './limits.js';

/**
 * Maximum number of services whose peers are stored. The least recently leased service is evicted
 * first.
 */
const serviceLimit = 256;

type Entry = [service: string, peers: string[]];

/** For each service, the other members most recently reported to run it, newest first. */
export class ServicePeers {
  readonly #peers: Map<string, string[]>;
  readonly #save: (text: string) => void;
  readonly #isRetired: (name: string) => boolean;

  /** @param saved The text that was last passed to `save`. It is ignored if it is corrupt. */
  constructor(
    saved: string | undefined,
    save: (text: string) => void,
    isRetired: (name: string) => boolean,
  ) {
    this.#peers = new Map(parseEntries(saved).slice(-serviceLimit));
    this.#save = save;
    this.#isRetired = isRetired;
  }

  remember(services: readonly string[], peers: readonly string[]): void {
    if (peers.length === 0) return;
    const before = this.#text();
    for (const service of services) {
      const all = new Set([...peers, ...(this.#peers.get(service) ?? [])]);
      this.#peers.delete(service);
      this.#peers.set(service, this.#withoutRetired(all).slice(0, leaseLimits.peersPerService));
    }
    for (const service of [...this.#peers.keys()].slice(0, -serviceLimit))
      this.#peers.delete(service);
    const text = this.#text();
    if (text !== before) this.#save(text);
  }

  /**
   * Returns the peers of the given services, interleaved so that every service is still represented
   * if the list is truncated.
   */
  of(services: readonly string[]): string[] {
    const ranks = Array.from({ length: leaseLimits.peersPerService }, (_, rank) =>
      services.flatMap((service) => this.#peers.get(service)?.[rank] ?? []),
    );
    return this.#withoutRetired(new Set(ranks.flat())).slice(0, leaseLimits.peersPerSurvey);
  }

  #withoutRetired(names: ReadonlySet<string>): string[] {
    return [...names].filter((name) => !this.#isRetired(name));
  }

  #text(): string {
    return JSON.stringify([...this.#peers]);
  }
}

function parseEntries(text = '[]'): Entry[] {
  try {
    const parsed: unknown = JSON.parse(text);
    return Array.isArray(parsed) ? parsed.filter(isEntry) : [];
  } catch {
    return [];
  }
}

function isEntry(value: unknown): value is Entry {
  if (!Array.isArray(value)) return false;
  const [service, peers] = value;
  return typeof service === 'string' && Array.isArray(peers) && peers.every(isMemberName);
}

function isMemberName(value: unknown): boolean {
  return typeof value === 'string' && value !== '' && value.length <= leaseLimits.memberNameLength;
}
