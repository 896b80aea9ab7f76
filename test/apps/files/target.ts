import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { TestKey } from '../../../packages/signing/test/keys.ts';
import { Agent, call, recentOutput, tserf } from '../../harness/agents.ts';
import type { Finished } from '../../harness/processes.ts';

/**
 * A real agent without peers, so lost data can't be fetched from elsewhere. It has the `shop` app
 * and accepts files under `/etc`.
 */
export class Target {
  readonly #dir = mkdtempSync(join(tmpdir(), 'tserf-releases-'));
  readonly #key = TestKey.make(this.#dir, 'ada');
  readonly dataDir = this.path('data');
  /** The app is in `srv/shop`, and pushed files are in `etc`. */
  readonly rootDir = this.path('root');
  readonly appDir = join(this.rootDir, 'srv', 'shop');
  readonly current = join(this.appDir, 'current');
  #agent: Agent | undefined;

  /** @param app The app's options. */
  constructor(app: object) {
    const apps = { shop: { dir: this.appDir, ...app } };
    const files = [{ path: '/etc/**' }];
    const config = {
      data_dir: this.dataDir,
      operators: this.path('operators'),
      trust_domain: 'test',
      handlers: [
        { use: '@tserf/handlers/deploy', with: { apps } },
        { use: '@tserf/handlers/config-push', with: { root: this.rootDir, files } },
      ],
    };
    writeFileSync(config.operators, `ada namespaces="*@tserf" ${this.#key.line}\n`);
    writeFileSync(this.path('agent.json'), JSON.stringify(config));
  }

  /** Returns a path in a temporary directory. */
  path(name: string): string {
    return join(this.#dir, name);
  }

  async start(): Promise<void> {
    const flags = [`-config-file=${this.path('agent.json')}`];
    this.#agent = await Agent.start(tserf, { node: 'web-1', flags });
  }

  async kill(): Promise<void> {
    await this.#agent?.kill();
  }

  /** Runs a command that needs no signature. */
  ask(...args: readonly string[]): Promise<Finished> {
    return call(tserf, ...args, `-rpc-addr=${this.#agent?.rpc}`);
  }

  /** Runs a signed command without checking the result. */
  attempt(...args: readonly string[]): Promise<Finished> {
    return this.ask(...args, `-identity=${this.#key.path}`);
  }

  /** Runs a signed command and expects success. */
  async change(...args: readonly string[]): Promise<Finished> {
    return this.#expectSuccess(await this.attempt(...args));
  }

  /**
   * Expects the node to be in a plugin's desired state, without drift. Resolves to the output of
   * `status`.
   */
  async verified(command: 'deploy' | 'push'): Promise<string> {
    return this.#expectSuccess(await this.ask(command, 'status', '-verify')).stdout;
  }

  async close(): Promise<void> {
    await this.kill();
    rmSync(this.#dir, { recursive: true });
  }

  #expectSuccess(result: Finished): Finished {
    const log = recentOutput(this.#agent ? [this.#agent] : []);
    expect(result.code, `${result.stdout}${result.stderr}${log}`).toBe(0);
    return result;
  }
}
