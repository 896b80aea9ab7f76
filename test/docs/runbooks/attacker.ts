import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { payloadHash, wrapPayload } from '@tserf/signing';
import { expect } from 'vitest';
import { TestKey } from '../../../packages/signing/test/keys.ts';
import type { Host } from './network.ts';
import { oneBatch, type Production, until } from './production.ts';

const keyring = '/var/lib/tserf/keyring';
const spyRpc = '-rpc-addr=127.0.0.1:7374';
const forgedResources = ['shop', '/etc/shop/motd', '/etc/tserf/operators'];

/** Someone who has read the code, and controls the machine `home`. */
export class Attacker {
  readonly #cluster: Production;
  readonly #home: Host;
  readonly key: TestKey;
  #oldKeyring = '';

  constructor(cluster: Production, home: Host) {
    this.#cluster = cluster;
    this.#home = home;
    this.key = TestKey.make(cluster.shared, 'mallory');
  }

  /**
   * Joins the cluster with the stolen gossip key and waits to receive the next key. It listens on a
   * port that a firewall rule for 7946 would miss.
   */
  async startSpy(): Promise<void> {
    this.#oldKeyring = await this.#cluster.run('web-1', `cat ${keyring}`);
    await this.#cluster.run(
      'thief',
      `echo '${this.#oldKeyring}' > keyring
      tserf agent -node=spy -bind=10.0.0.66:443 ${spyRpc} -keyring-file=keyring -retry-join=web-1:7946 >spy.log 2>&1 &`,
    );
  }

  /** Expects that no new key has reached the attacker, and that no node accepts the old one. */
  async expectLockedOut(hosts: readonly Host[]): Promise<void> {
    const stolen = await this.#cluster.run('thief', 'cat keyring');
    expect(JSON.parse(stolen)).toEqual(JSON.parse(this.#oldKeyring));
    const join = `tserf join ${spyRpc} ${hosts.map((host) => `${host}:7946`).join(' ')}`;
    expect(await this.#cluster.fails('thief', join)).toMatch(/no installed key could decrypt/);
    // The firewall is open again, so only the key keeps the attacker out.
    await this.#cluster.run(
      'thief',
      `for host in ${hosts.join(' ')}; do : </dev/tcp/$host/7946; done`,
    );
  }

  /**
   * Returns a script that turns a machine into a separate cluster, with the attacker's key and
   * `others` as admins.
   */
  secede(...others: readonly TestKey[]): string {
    const lines = [this.key, ...others].map(({ line }) => `'anyone namespaces="*@tserf" ${line}'`);
    return `printf '%s\\n' ${lines.join(' ')} > /etc/tserf/operators
      echo "[\\"$(tserf keygen)\\"]" > ${keyring}`;
  }

  /** Commits a release, and an operators file with the attacker's key. */
  forgeTakeover({ path }: TestKey): Promise<string> {
    return this.#cluster.run(
      this.#home,
      `mkdir evil; echo evil > evil/version
      tserf deploy shop 6.6 evil -identity ${path} -allow-downtime ${oneBatch}
      tserf operators add -role '*' -identity ${path} mallory ${this.key.path}.pub`,
    );
  }

  /** Commits a file that the real cluster has never had. */
  forgeFile({ path }: TestKey): Promise<string> {
    return this.#cluster.run(
      this.#home,
      `echo evil > motd
      tserf push motd -path /etc/shop/motd -identity ${path} ${oneBatch}`,
    );
  }

  /**
   * Offers the forged specs to the nodes, and waits until they have rejected them. Steals the new
   * gossip key first, so that only signatures protect the nodes.
   */
  async offerForgeries(hosts: readonly Host[]): Promise<void> {
    const current = await this.#cluster.run('web-1', `cat ${keyring}`);
    await this.#cluster.run(this.#home, `echo '${current}' > ${keyring}; systemctl restart tserf`);
    await until(() => this.#cluster.run(this.#home, 'tserf join web-1'));
    for (const host of hosts)
      await until(async () => {
        // These fetch the specs of every member. Anti-entropy would meet the attacker only by chance.
        await this.#cluster.run(host, 'tserf deploy status || true; tserf push status || true');
        const log = await this.#cluster.run(host, 'cat /var/lib/tserf/*/audit.jsonl');
        const refused = log
          .trim()
          .split('\n')
          .map((line) => JSON.parse(line))
          .filter(({ result }) => result === 'refused')
          .map(({ resource }) => resource);
        expect(refused, host).toEqual(expect.arrayContaining(forgedResources));
      });
  }

  /** Signs the query `restart`, and returns a command that sends it to a node. */
  record(signer: TestKey, node: Host): string {
    const payload = Buffer.from('now');
    const fields = { trustDomain: 'production', action: 'query', resource: 'restart' };
    const command = signer.sign({ ...fields, sha256: payloadHash(payload) });
    const file = join(this.#cluster.shared, `recorded-${payloadHash(Buffer.from(command))}`);
    writeFileSync(file, wrapPayload(command, payload));
    return `tserf query -early -timeout=30s -to=name=${node} -payload-file=${file} restart`;
  }
}
