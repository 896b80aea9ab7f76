/**
 * The keyring rejected a change. The message is sent to the requesting member, so it uses Serf's
 * wording (protocol/serf §15.1).
 */
export class KeyringError extends Error {
  override readonly name = 'KeyringError';
}

/**
 * The encryption keys of the cluster (protocol/wire §8.1). The first one is the primary: it
 * encrypts, and it is tried first when decrypting. Keys are copied when they are added; callers
 * must not modify the returned ones.
 */
export class Keyring {
  readonly #keys: Uint8Array[] = [];

  /**
   * The primary key comes first, and duplicates are dropped. Throws a KeyringError for an invalid
   * key.
   */
  constructor(keys: readonly Uint8Array[] = [], primary?: Uint8Array) {
    if (primary !== undefined) this.add(primary);
    else if (keys.length > 0) throw new KeyringError('a keyring needs a primary key');
    for (const key of keys) this.add(key);
  }

  /** Whether encryption is enabled, which is the case if the keyring has at least one key. */
  get enabled(): boolean {
    return this.#keys.length > 0;
  }

  /** A copy of the list of raw keys (16, 24 or 32 bytes each), primary first. */
  get keys(): readonly Uint8Array[] {
    return [...this.#keys];
  }

  get primary(): Uint8Array | undefined {
    return this.#keys[0];
  }

  /** Appends a key, unless it is already present. The first key added becomes the primary. */
  add(key: Uint8Array): void {
    if (![16, 24, 32].includes(key.length)) {
      throw new KeyringError('key size must be 16, 24 or 32 bytes');
    }
    if (this.#indexOf(key) < 0) this.#keys.push(new Uint8Array(key));
  }

  /**
   * Atomically replaces all keys, making the first one the primary. Throws a KeyringError for an
   * invalid key.
   */
  replace(keys: readonly Uint8Array[]): void {
    const { keys: replaced } = new Keyring(keys, keys[0]);
    this.#keys.splice(0, this.#keys.length, ...replaced);
  }

  has(key: Uint8Array): boolean {
    return this.#indexOf(key) >= 0;
  }

  /** Makes a key the primary. */
  use(key: Uint8Array): void {
    const index = this.#indexOf(key);
    if (index < 0) throw new KeyringError('requested key is not in the keyring');
    this.#keys.unshift(...this.#keys.splice(index, 1));
  }

  /** Removes a key, which must not be the primary. Unknown keys are ignored. */
  remove(key: Uint8Array): void {
    const index = this.#indexOf(key);
    if (index === 0) throw new KeyringError('removing the primary key is not allowed');
    if (index > 0) this.#keys.splice(index, 1);
  }

  /** Calls `attempt` with each key, the primary first, until it returns a result. */
  firstThatOpens<Result>(attempt: (key: Uint8Array) => Result | undefined): Result | undefined {
    for (const key of this.#keys) {
      const result = attempt(key);
      if (result !== undefined) return result;
    }
    return undefined;
  }

  #indexOf(key: Uint8Array): number {
    return this.#keys.findIndex(
      (known) => known.length === key.length && known.every((byte, at) => byte === key[at]),
    );
  }
}
