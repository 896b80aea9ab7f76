import { expect } from 'vitest';
import { TestKey } from '../../../packages/signing/test/keys.ts';
import { eventually } from '../../harness/eventually.ts';
import { type Host, Network } from './network.ts';

export const servers: readonly Host[] = ['web-1', 'web-2', 'web-3', 'web-4', 'web-5'];

export const oneBatch = '-canary=0 -batch=100%';

const configure = `cat > /etc/tserf/web.yaml <<'END'
handlers:
  - use: "@tserf/handlers/deploy"
    with: { apps: { shop: { dir: /srv/shop } } }
  - use: "@tserf/handlers/config-push"
    with: { files: [{ path: "/etc/shop/*" }] }
  - on: query:restart
    script: echo "restarted for $TSERF_SIGNER"
    signed: true
END`;

/**
 * Five servers that `tserf init` has set up. Ada and Bob are admins. Bob also has a certificate, a
 * login in the group `tserf` and a token, and has signed the current release. Ada works on
 * `laptop`; the attacker has a copy of Bob's credentials on `thief`.
 */
export class Production extends Network {
  readonly ada = TestKey.make(this.shared, 'ada');
  readonly bob = TestKey.make(this.shared, 'bob');
  readonly #authority = TestKey.make(this.shared, 'ca');
  readonly certificate = this.#authority.certify(this.bob, '-n bob@example.com -V -1h:+8h');
  /** The invitation from before the incident. */
  oldInvitation = '';
  bobsToken = '';

  override async start(): Promise<void> {
    await super.start();
    const token = await this.run('web-1', 'tserf token new -permissions=all -format=json bob');
    const { token: secret, entry } = JSON.parse(token);
    this.bobsToken = secret;
    await this.run(
      'laptop',
      `cp ${this.ada.path} .ssh/id_ed25519
      cp ${this.bob.path}.pub .
      printf '%s\\n' 'ada@example.com namespaces="*@tserf" ${this.ada.line}' \\
        'bob@example.com namespaces="*@tserf" ${this.bob.line}' \\
        '*@example.com cert-authority,namespaces="*@tserf" ${this.#authority.line}' > operators
      mkdir shop; echo 1.7 > shop/version; tar czf shop.tar.gz -C shop .
      echo old-password > db.env
      cp operators ${this.shared}`,
    );
    await Promise.all(servers.map((host) => this.#startSshd(host)));
    // Create the first server's files as root, to check that its agent can replace such files too.
    await this.run(
      'web-1',
      `cp ${this.shared}/operators /etc/tserf
      touch /etc/tserf/revoked_keys
      tserf init -trust-domain production`,
    );
    this.oldInvitation = await this.invitation();
    await this.runOn(
      servers,
      `echo '${JSON.stringify({ tokens: [entry] })}' > /etc/tserf/token-bob.yaml`,
    );
    await this.run('web-1', `${configure}\nsystemctl restart tserf`);
    await Promise.all(servers.slice(1).map((host) => this.join(host, this.oldInvitation)));
    await this.expectAlive(servers);
    await this.run(
      'laptop',
      `ssh-keyscan -t ed25519 ${servers.join(' ')} > .ssh/known_hosts
      export TSERF_RPC_ADDR=ssh://root@web-1
      tserf deploy shop 1.7 shop.tar.gz -identity ${this.bob.path} ${oneBatch}
      tserf push -secret db.env -path /etc/shop/db.env -new-recipients=accept ${oneBatch}`,
    );
  }

  async invitation(): Promise<string> {
    return JSON.parse(await this.run('web-1', 'tserf init -format=json 2>/dev/null')).invitation;
  }

  /** Sets up a machine from an invitation, and starts its agent after `beforeStart`. */
  join(host: Host, invitation: string, beforeStart = ''): Promise<string> {
    const steps = [`echo ${invitation} | tserf init -join`, configure, beforeStart];
    return this.run(host, `${steps.join('\n')}\nsystemctl restart tserf`);
  }

  /** Waits until exactly these members are alive. */
  expectAlive(names: readonly string[]): Promise<void> {
    return until(async () => {
      const listed = await this.run('web-1', 'tserf members -status=alive');
      expect(listed.match(/^\S+/gm)?.sort()).toEqual([...names].sort());
    });
  }

  #startSshd(host: Host): Promise<string> {
    return this.run(
      host,
      `ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
      echo '${this.ada.line}' > .ssh/authorized_keys
      mkdir -p /home/bob/.ssh
      echo '${this.bob.line}' > /home/bob/.ssh/authorized_keys
      printf '%s\\n' 'KexAlgorithms curve25519-sha256' "SetEnv PATH=$PATH" > /etc/ssh/sshd_config
      /usr/sbin/sshd -E /var/log/sshd.log`,
    );
  }
}

export function until(check: () => Promise<unknown>): Promise<void> {
  return eventually(async () => void (await check()), { withinMs: 120_000, everyMs: 1_000 });
}
