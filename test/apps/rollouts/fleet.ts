import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { sha256Of } from '../../../packages/rollout/src/manifest/manifest.ts';
import { ChunkStore } from '../../../packages/rollout/src/store/chunk-store.ts';
import { call, tserf } from '../../harness/agents.ts';
import { eventually } from '../../harness/eventually.ts';
import { generous, type NodeSettings, Site } from '../../harness/site.ts';
import { get, Traffic } from '../../harness/traffic.ts';

/** The node that coordinates rollouts and configures HAProxy. It runs no app. */
export const balancer = 'balancer';

/** Polls less often, because each poll is a command. */
const patiently = { ...generous, everyMs: 300 };

/**
 * Long enough for a tag to reach HAProxy on a busy machine, and for the requests in progress to
 * finish.
 */
export const drain = '3s';

/** A load balancer and web servers that tests can break in realistic ways. */
export class Fleet extends Site {
  /**
   * Starts the balancer. It avoids the `local` profile, with which members on a busy machine
   * declare each other failed.
   */
  async startBalancer(settings: NodeSettings = {}): Promise<void> {
    const apps = { shop: undefined };
    await this.start([balancer], { profile: 'lan', tags: { role: 'lb' }, apps, ...settings });
  }

  /**
   * Starts a web server. Before it switches to a release, it runs the script that `setHook` has
   * written.
   */
  async startWeb(name: string, settings: NodeSettings = {}): Promise<void> {
    const hook = this.path(name, 'hook');
    const health = { http: `http://127.0.0.1:${(await this.ports(name)).shop}/`, every: '1s' };
    await this.start([name], {
      profile: 'lan',
      ...settings,
      shop: { health, ...settings.shop },
      commands: { before: `test ! -e ${hook} || sh ${hook}`, ...settings.commands },
    });
  }

  /** Waits until all these agents see each other alive. */
  async meet(...names: readonly string[]): Promise<void> {
    const alive = Object.fromEntries(names.map((name) => [name, 'alive']));
    for (const name of names)
      await this.until(async () => expect(await this.agent(name).statuses()).toMatchObject(alive));
  }

  path(name: string, ...parts: readonly string[]): string {
    return join(this.dir, name, ...parts);
  }

  /** Sets a node's hook, or removes it if `script` is omitted. */
  setHook(name: string, script?: string): void {
    mkdirSync(this.path(name), { recursive: true });
    if (script === undefined) rmSync(this.path(name, 'hook'), { force: true });
    else writeFileSync(this.path(name, 'hook'), script);
  }

  /** Holds a node during its next change, after draining and before switching releases. */
  hold(name: string): { reached(command?: Promise<unknown>): Promise<void>; release(): void } {
    const marker = this.path(name, 'held');
    this.setHook(name, `touch ${marker}; while [ -e ${marker} ]; do sleep 0.2; done`);
    return {
      reached: async (command) => {
        let result: unknown;
        void command?.then((done) => (result = done));
        await this.until(() =>
          expect(result ?? existsSync(marker), `${name} is held`).toBeTruthy(),
        );
        expect(result, `the command has exited before it reached ${name}`).toBeUndefined();
      },
      release: () => {
        this.setHook(name);
        rmSync(marker, { force: true });
      },
    };
  }

  /** Deploys a new shop release through the balancer, without checking the result. */
  release(version: string, ...flags: readonly string[]) {
    const source = this.writeRelease(version);
    return this.run(balancer, 'deploy', 'shop', version, source, '-to=role=web', ...flags);
  }

  /** Whether a node's content store contains the files of a release. */
  stores(name: string, version: string): boolean {
    const store = ChunkStore.at(this.path(name, 'data', name, 'deploy', 'content'));
    return store.has(sha256Of(JSON.stringify({ version })));
  }

  /** Deletes the state and the releases of a node that is not running. */
  wipe(name: string): void {
    for (const dir of ['data', 'shop']) rmSync(this.path(name, dir), { recursive: true });
  }

  /** Makes a web server leave the cluster permanently. */
  async retire(name: string): Promise<void> {
    await this.agent(name).leave();
    await this.cutPower(name);
    await this.until(async () =>
      expect(await this.agent(balancer).statuses()).not.toHaveProperty([name], 'alive'),
    );
  }

  async setTags(name: string, flag: string): Promise<void> {
    const done = await call(tserf, 'tags', flag, `-rpc-addr=${this.agent(name).rpc}`);
    expect(done.code, done.stdout).toBe(0);
  }

  /** Returns a node's tags as seen by the balancer. */
  async tagsOf(name: string): Promise<Readonly<Record<string, string>> | undefined> {
    return (await this.agent(balancer).members()).find((member) => member.name === name)?.tags;
  }

  /** Waits until these nodes are neither drained nor down. */
  async areInService(...names: readonly string[]): Promise<void> {
    await this.until(async () => {
      for (const name of names) {
        const { drain, down } = (await this.tagsOf(name)) ?? { down: 'unknown' };
        expect({ name, drain, down }).toEqual({ name });
      }
    });
  }

  /** Builds the failure report without debug lines, which would crowd out everything else. */
  override report(result?: unknown): string {
    const logs = this.agents.map(({ node, process }) => {
      const lines = process.stdout.split('\n').filter((line) => !line.includes('[DEBUG'));
      return `--- ${node} last printed:\n${lines.slice(-25).join('\n')}`;
    });
    return [JSON.stringify(result, null, 2), ...logs].join('\n');
  }

  /** Like `eventually`, but includes the agents' recent output in the error. */
  until<T>(check: () => T | Promise<T>, { withinMs } = generous): Promise<T> {
    return eventually(check, { ...patiently, withinMs }).catch((error) => {
      throw new Error(`${error}\n${this.report()}`);
    });
  }

  /**
   * Sends slow requests to a load balancer before, during and after `scenario`, and expects that
   * none of them is lost.
   */
  async losesNoRequest(
    scenario: (traffic: Traffic) => Promise<void>,
    port = this.haproxy.port,
  ): Promise<void> {
    await this.until(() => get(port));
    const traffic = new Traffic(port, { path: '/slow', everyMs: 50 });
    try {
      await this.waitForResponses(traffic, 10);
      await scenario(traffic);
      await this.waitForResponses(traffic, 20);
    } finally {
      await traffic.stop();
    }
    expect(traffic.failures, this.report()).toEqual([]);
    expect(servedBy(traffic)).toBeGreaterThan(50);
  }

  /** Waits until `count` more requests have been answered. */
  async waitForResponses(traffic: Traffic, count: number): Promise<void> {
    const target = servedBy(traffic) + count;
    await this.until(() => expect(servedBy(traffic)).toBeGreaterThanOrEqual(target));
  }
}

function servedBy({ served }: Traffic): number {
  return Object.values(served).reduce((sum, count) => sum + count, 0);
}
