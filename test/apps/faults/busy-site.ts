import { randomBytes } from 'node:crypto';
import { readdirSync, writeFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import type { HistoryEntry } from '@tserf/rollout/protocol';
import { expect } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { freePort } from '../../harness/ports.ts';
import { generous, type NodeSettings, Site } from '../../harness/site.ts';
import { get, Traffic } from '../../harness/traffic.ts';

/** The web servers, in rollout order. */
export const webs = ['web-1', 'web-2', 'web-3'] as const;
export const coordinator = 'web-3';
/** This node's agent also manages HAProxy. */
const balancer = 'web-2';

/** The phases that a node goes through during a rollout, in order. */
export type Phase =
  | 'fetching'
  | 'installing'
  | 'draining'
  | 'before'
  | 'after'
  | 'first health check'
  | 'health check in use';

export type Moment = readonly [name: string, phase: Phase, version: string];

/** Lets a held node continue. Status 500 makes its command fail. */
type Resume = (status?: number) => void;

/** Polls less often, because several sites run concurrently. */
export const patient = { ...generous, everyMs: 250 };

/**
 * Three web servers behind HAProxy, under steady load. A test can hold a node in each phase of a
 * rollout.
 */
export class BusySite extends Site {
  #traffic: Traffic | undefined;
  /** The held responses, keyed by the path that a command requests. */
  readonly #holds = new Map<string, ((response: ServerResponse) => void)[]>();
  /** The app's commands check in here and block until they get a response. */
  readonly #gate = createServer(({ url = '' }, response) => {
    const hold = this.#holds.get(url)?.shift();
    if (hold === undefined) response.end();
    else hold(response);
  });

  get traffic(): Traffic {
    if (this.#traffic === undefined) throw new Error('there is no traffic yet');
    return this.#traffic;
  }

  /** Starts everything and deploys the `first` release. */
  async open(settingsOf: (name: string) => NodeSettings = () => ({})): Promise<void> {
    const gatePort = await freePort();
    this.#gate.listen(gatePort, '127.0.0.1');
    await this.haproxy.start();
    const startWeb = async (name: string) => {
      const curl = "curl -fsS --noproxy '*' http://127.0.0.1";
      const report = (command: string) => `${curl}:${gatePort}/${name}/${command}/$DEPLOY_VERSION`;
      const check = `${curl}:${(await this.ports(name)).shop}/ && ${report('health')}`;
      const commands = {
        before: report('before'),
        after: `${report('after')} || exit; ${await this.restartCommand(name)}`,
        health: { command: check, timeout: '5m' },
      };
      const shop = { drain: '3s', health_timeout: '15s', healthy_for: '2s' };
      // A pool that cannot count requests makes each drain last long enough to be interrupted.
      const list = {
        use: '@tserf/handlers/cache-pool',
        with: { select: { role: 'web' }, port: 'http', json: join(this.dir, 'servers.json') },
      };
      const handlers = name === balancer ? [this.haproxy.plugin, list] : [];
      await this.start([name], { shop, commands, handlers, ...settingsOf(name) });
    };
    for (const name of webs) await this.ports(name);
    await Promise.all(webs.map(startWeb));
    await this.#meet();
    await this.deploy(coordinator, 'first', '-to=role=web', '-canary=0', '-batch=3');
    await this.startTraffic();
  }

  /** Starts sending requests as soon as HAProxy has a server. */
  async startTraffic(): Promise<void> {
    await eventually(() => get(this.haproxy.port), patient);
    this.#traffic = new Traffic(this.haproxy.port, { path: '/slow', everyMs: 100 });
  }

  /** Deploys a new release one node at a time. Resolves when the command exits. */
  release(version: string, about?: object) {
    const source = this.writeRelease(version, about);
    // These files make fetching and installing last long enough to be interrupted.
    for (let file = 0; file < 1_000; file += 1)
      writeFileSync(join(source, `asset-${file}`), randomBytes(10_000));
    const flags = ['-to=role=web', '-batch=1'];
    return this.run(coordinator, 'deploy', 'shop', version, source, ...flags);
  }

  /**
   * Resolves when the node reaches `phase`. Must be called before the node gets there. If the phase runs a command,
   * the node is held there.
   */
  async hold(name: string, phase: Phase, version: string): Promise<Resume> {
    switch (phase) {
      case 'fetching': {
        const store = join(this.dir, name, 'data', name, 'deploy', 'content');
        const known = readdirSync(store);
        // Wait for the third new pack, because the first two contain the manifest's root and pages.
        return untilListed(store, (packs) => packs.filter((id) => !known.includes(id)).length > 2);
      }
      case 'installing':
        return untilListed(join(this.dir, name, 'shop', 'releases'), (dirs) =>
          dirs.some((dir) => dir.startsWith('.tserf-new-') || dir === version),
        );
      case 'draining':
        await eventually(async () => {
          const members = await this.agent(balancer).members();
          expect(members.find((each) => each.name === name)?.tags).toHaveProperty('drain');
        }, patient);
        return () => {};
      case 'before':
      case 'after':
        return this.#holdCommand(`/${name}/${phase}/${version}`);
      case 'first health check':
        return this.#holdCommand(`/${name}/health/${version}`);
      case 'health check in use': {
        const path = `/${name}/health/${version}`;
        this.#holds.set(path, [(first) => first.end()]);
        return this.#holdCommand(path);
      }
    }
  }

  /** Makes this release's `after` command fail on one node. */
  fail(name: string, version: string): void {
    this.#holds.set(`/${name}/after/${version}`, [(response) => response.writeHead(500).end()]);
  }

  override cutPower(...names: readonly string[]): Promise<void> {
    return this.traffic.excuse(async () => {
      await super.cutPower(...names);
      for (const name of names) {
        const { shop } = await this.ports(name);
        await eventually(() => expect(get(shop)).rejects.toThrow('ECONNREFUSED'), generous);
      }
    });
  }

  /** Simulates a power loss on a node at each of these points, and restarts it. */
  async killAt(victim: string, ...moments: readonly Moment[]): Promise<void> {
    const holdNext = (index: number) => moments[index] && this.hold(...moments[index]);
    let held = holdNext(0);
    for (const [index, [name]] of moments.entries()) {
      const resume = await held;
      await this.cutPower(victim);
      // The victim's held command fails, since it would have died with the node. Commands on other
      // nodes continue.
      held = holdNext(index + 1);
      resume?.(name === victim ? 500 : 200);
      await Promise.all([this.#boot(victim), held]).catch((error) => {
        throw new Error(`${error}\n${this.report()}`);
      });
    }
  }

  /**
   * Puts the coordinator's errors at the top of the report, because they are rarely among its last
   * log lines.
   */
  override report(result?: unknown): string {
    const errors = this.agent(coordinator).process.stdout.match(/.*\[ERR\] agent.*\n/g) ?? [];
    return errors.join('') + super.report(result);
  }

  /** Waits for a version's rollout to finish. */
  resultOf(version: string): Promise<HistoryEntry['result']> {
    const ask = async () => {
      const { result } = await this.run(coordinator, 'history');
      const entry = result.find((each: HistoryEntry) => each.version === version);
      expect(entry, this.report(result)).toBeDefined();
      return entry.result;
    };
    return eventually(ask, { ...generous, everyMs: 1_000 });
  }

  /**
   * Waits until all nodes are serving this version and no rollout is running. Asserts that no
   * request was lost.
   */
  async settles(version: string): Promise<void> {
    const isSettled = async () => {
      const { code, result } = await this.run(balancer, 'deploy', 'status', 'shop');
      const nodes = webs.map((name) => ({
        name,
        version,
        desired: version,
        port: null,
        current: true,
        maintenance: false,
        phase: null,
        rollout: null,
        action: null,
        coordinator: null,
        problem: null,
        warning: null,
        output: null,
        stop: null,
        processes: [],
      }));
      expect({ code, nodes: result[0].nodes }, this.report()).toEqual({ code: 0, nodes });
      const members = await this.agent(balancer).members();
      expect(members.filter(({ tags }) => 'drain' in tags || 'down' in tags)).toEqual([]);
    };
    await eventually(isSettled, { ...generous, everyMs: 1_000 });
    await this.serves(`${version} hello`, ...webs);
    expect(this.traffic.failures, this.report()).toEqual([]);
  }

  /** Stops this site. Unlike `tearDown`, it leaves other sites' processes running. */
  async close(): Promise<void> {
    await this.#traffic?.stop();
    this.#gate.close().closeAllConnections();
    await Promise.all([this.haproxy.kill(), super.cutPower(...webs)]);
  }

  async #boot(name: string): Promise<void> {
    await this.startShops(name);
    await this.start([name]);
    await this.#meet();
  }

  async #meet(): Promise<void> {
    for (const name of webs)
      await eventually(async () => {
        const statuses = Object.values(await this.agent(name).statuses());
        expect(statuses).toEqual(webs.map(() => 'alive'));
      }, patient);
  }

  async #holdCommand(path: string): Promise<Resume> {
    let held: ServerResponse | undefined;
    const hold = (response: ServerResponse) => {
      held = response;
    };
    this.#holds.set(path, [...(this.#holds.get(path) ?? []), hold]);
    await eventually(
      () => expect(held, `no command has requested ${path}`).toBeDefined(),
      generous,
    );
    return (status = 200) => held?.writeHead(status).end();
  }
}

async function untilListed(dir: string, isThere: (names: string[]) => boolean): Promise<Resume> {
  await eventually(() => expect(readdirSync(dir)).toSatisfy(isThere), { ...generous, everyMs: 5 });
  return () => {};
}
