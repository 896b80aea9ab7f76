import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { Agent, call, recentOutput, tserf } from './agents.ts';
import { eventually } from './eventually.ts';
import { Haproxy } from './haproxy.ts';
import { freePort } from './ports.ts';
import { killAll, run } from './processes.ts';
import { get } from './traffic.ts';

const shop = new URL('./fixtures/shop.mjs', import.meta.url).pathname;
export const generous = { withinMs: 120_000 };

interface Ports {
  readonly gossip: number;
  readonly rpc: number;
  readonly shop: number;
}

/** Settings of an agent and of its plugins. */
export interface NodeSettings {
  readonly handlers?: readonly object[];
  /** Options for the `shop` app and its file, added to the site-wide ones. */
  readonly shop?: object;
  /** Options for the app only. */
  readonly commands?: object;
  /** Options for the file only. */
  readonly greeting?: object;
  /** Additional apps. `shop: undefined` removes the default one. */
  readonly apps?: object;
  /** Default: `local`. */
  readonly profile?: 'lan' | 'wan';
  /** Rules for pushed files, added to the site-wide rule. */
  readonly files?: readonly object[];
  /** With `log`, the node also accepts unsigned commands. */
  readonly signatures?: 'log';
  readonly advertise?: string;
  /** The loopback address for gossip. Default: 127.0.0.1. */
  readonly host?: string;
  /** Default: the addresses on which the nodes listen. */
  readonly seeds?: readonly string[];
  readonly tags?: Readonly<Record<string, string>>;
}

/**
 * Web servers that run the `shop` app, which reads the pushed file `/greeting`. Each has an agent
 * and a directory that persists across restarts.
 */
export class Site {
  readonly dir = mkdtempSync(join(tmpdir(), 'tserf-site-'));
  /** Signs all commands, and has every role in each node's `/operators` file. */
  readonly ada = TestKey.make(this.dir, 'ada');
  readonly haproxy = new Haproxy(this.dir);
  readonly #agents = new Map<string, Agent>();
  readonly #ports = new Map<string, Ports>();
  readonly #settings = new Map<string, NodeSettings>();

  /** Starts agents and joins them. A restarted agent keeps its previous settings. */
  async start(names: readonly string[], settings: NodeSettings = {}): Promise<void> {
    for (const name of names) {
      await this.ports(name);
      if (!this.#settings.has(name)) this.#settings.set(name, settings);
    }
    await Promise.all(names.map((name) => this.#start(name)));
    // Wait until the agents all see each other, because the first command may need every one of
    // them.
    const alive = Object.fromEntries(names.map((name) => [name, 'alive']));
    for (const name of names)
      await eventually(
        async () => expect(await this.agent(name).statuses()).toMatchObject(alive),
        generous,
      );
  }

  async ports(name: string): Promise<Ports> {
    const known = this.#ports.get(name);
    if (known !== undefined) return known;
    const ports = { gossip: await freePort(), rpc: await freePort(), shop: await freePort() };
    this.#ports.set(name, ports);
    return ports;
  }

  get agents(): readonly Agent[] {
    return [...this.#agents.values()];
  }

  agent(name: string): Agent {
    const agent = this.#agents.get(name);
    if (agent === undefined) throw new Error(`${name} was not started`);
    return agent;
  }

  /** Kills agents and apps simultaneously to simulate a power loss. */
  async cutPower(...names: readonly string[]): Promise<void> {
    const killed = names.map((name) => this.agent(name).kill());
    for (const name of names) this.#endShop(name);
    await Promise.all(killed);
  }

  /**
   * Starts the apps after a power loss as a service manager would, from the release that `current`
   * points to.
   */
  async startShops(...names: readonly string[]): Promise<void> {
    for (const name of names) await run('sh', ['-c', await this.restartCommand(name)]);
  }

  /** Returns the command that restarts a node's app. */
  async restartCommand(name: string): Promise<string> {
    const root = join(this.dir, name);
    const ports = await this.ports(name);
    return `cd ${root}; kill $(cat pid); ${process.execPath} shop/current/shop.mjs ${ports.shop} greeting > log 2>&1 & echo $! > ${root}/pid`;
  }

  /**
   * Writes a shop release and returns its directory. With `livesMs`, the app exits that long after
   * starting. With 0, it doesn't start.
   */
  writeRelease(version: string, about: object = {}): string {
    const content = join(this.dir, `content-${version}`);
    mkdirSync(content);
    copyFileSync(shop, join(content, 'shop.mjs'));
    writeFileSync(join(content, 'release.json'), JSON.stringify({ version, ...about }));
    return content;
  }

  /** Runs `deploy` or `push` against an agent. */
  async run(name: string, ...args: readonly string[]) {
    const rpc = `-rpc-addr=${this.agent(name).rpc}`;
    const isOrder = /^(deploy|push|secret|maintenance) (?!status|list|key|.*-identity)/.test(
      args.join(' '),
    );
    const identity = isOrder ? [`-identity=${this.ada.path}`] : [];
    const { code, stdout, stderr } = await call(tserf, ...args, ...identity, '-format=json', rpc);
    return {
      code,
      stderr,
      // A command that has no result has printed its error.
      result: stdout === '' ? stderr : JSON.parse(stdout),
    };
  }

  /** Deploys a new release and expects success. */
  async deploy(name: string, version: string, ...args: readonly string[]): Promise<void> {
    const done = await this.run(
      name,
      'deploy',
      'shop',
      version,
      this.writeRelease(version),
      ...args,
    );
    expect(done.code, this.report(done)).toBe(0);
  }

  /** Pushes a file with this content and expects success. */
  async push(name: string, path: string, content: string, ...args: readonly string[]) {
    const file = join(this.dir, 'pushed');
    writeFileSync(file, content);
    const done = await this.run(name, 'push', file, `-path=${path}`, ...args);
    expect(done.code, this.report(done)).toBe(0);
  }

  /** Waits until all these nodes serve the same response and no agent reports drift. */
  async serves(answer: string, ...names: readonly string[]): Promise<void> {
    await eventually(
      async () => expect(await this.answers(...names)).toEqual(names.map(() => answer)),
      generous,
    ).catch((error) => {
      throw new Error(`${error}\n${this.report()}`);
    });
  }

  answers(...names: readonly string[]): Promise<string[]> {
    return Promise.all(
      names.map((name) => get(this.#ports.get(name)?.shop ?? 0).catch((error) => `${error}`)),
    );
  }

  /** Returns diagnostics for failure messages. */
  report(result?: unknown): string {
    return `${JSON.stringify(result, null, 2)}\n${recentOutput(this.agents)}`;
  }

  async tearDown(): Promise<void> {
    await killAll();
    for (const name of this.#ports.keys()) this.#endShop(name);
    rmSync(this.dir, { recursive: true });
  }

  #endShop(name: string): void {
    const file = join(this.dir, name, 'pid');
    if (!existsSync(file)) return;
    try {
      process.kill(Number(readFileSync(file, 'utf8')), 'SIGKILL');
    } catch {
      // The process has already exited.
    }
    // Remove the PID file, since the PID may be reused by another process.
    rmSync(file);
  }

  async #start(name: string): Promise<void> {
    const {
      handlers = [],
      shop = {},
      commands,
      greeting: ofGreeting,
      apps,
      profile = 'local',
      files = [],
      advertise,
      host = '127.0.0.1',
      seeds = [...this.#ports.values()].map(({ gossip }) => `127.0.0.1:${gossip}`),
      tags,
      signatures,
    } = this.#settings.get(name) ?? {};
    const ports = await this.ports(name);
    const root = join(this.dir, name);
    mkdirSync(root, { recursive: true });
    // A node that has the file counts as running the shop.
    const hasShop = { shop, ...apps }.shop !== undefined;
    if (hasShop && !existsSync(join(root, 'greeting')))
      writeFileSync(join(root, 'greeting'), 'hello');
    const operators = join(root, 'operators');
    if (!existsSync(operators))
      writeFileSync(operators, `ada@example.com namespaces="*@tserf" ${this.ada.line}\n`);
    const restart = await this.restartCommand(name);
    const service = {
      health: `http://127.0.0.1:${ports.shop}/`,
      health_timeout: '60s',
      healthy_for: '1s',
    };
    const app = {
      ...service,
      dir: join(root, 'shop'),
      after: restart,
      log: `cat ${root}/log`,
      ...shop,
      ...commands,
    };
    const greeting = {
      ...service,
      path: '/greeting',
      service: 'shop',
      reload: restart,
      ...shop,
      ...ofGreeting,
    };
    const config = {
      profile,
      data_dir: join(root, 'data'),
      // No grace period is needed, because after a power loss the shop stays down until the test
      // restarts it.
      startup_grace: '0s',
      operators,
      trust_domain: 'test',
      signatures,
      retry_join: seeds,
      handlers: [
        { use: '@tserf/handlers/deploy', with: { apps: { shop: app, ...apps } } },
        { use: '@tserf/handlers/config-push', with: { root, files: [greeting, ...files] } },
        ...handlers,
      ],
    };
    writeFileSync(`${root}.json`, JSON.stringify(config));
    const agent = await Agent.start(tserf, {
      node: name,
      host,
      gossipPort: ports.gossip,
      rpcPort: ports.rpc,
      tags: { role: 'web', http: String(ports.shop), ...tags },
      // Disable compression, so that tests can read what the nodes send.
      flags: [`-config-file=${root}.json`, '-disable-compression'],
      ...(advertise === undefined ? {} : { advertise }),
    });
    this.#agents.set(name, agent);
  }
}
