import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Agent, type AgentSettings, tserf } from './agents.ts';
import { run } from './processes.ts';

/** Real agents with the `deploy` plugin, and an operator who signs releases of the `shop` app. */
export class DeploySite {
  readonly #dir = mkdtempSync(join(tmpdir(), 'tserf-site-'));
  readonly #agents: Agent[] = [];

  static async create(): Promise<DeploySite> {
    const site = new DeploySite();
    const key = join(site.#dir, 'ada');
    await run('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
    writeFileSync(
      join(site.#dir, 'operators'),
      `ada namespaces="*@tserf" ${readFileSync(`${key}.pub`)}`,
    );
    return site;
  }

  private constructor() {}

  /** Starts an agent. Only targets are configured with the app. */
  async startAgent(role: 'coordinator' | 'target', settings: AgentSettings): Promise<Agent> {
    const dir = join(this.#dir, role);
    const config = join(this.#dir, `${role}.json`);
    const apps = role === 'target' ? { shop: { dir: join(dir, 'shop') } } : {};
    mkdirSync(dir);
    writeFileSync(
      config,
      JSON.stringify({
        data_dir: dir,
        operators: join(this.#dir, 'operators'),
        trust_domain: 'site',
        handlers: [{ use: '@tserf/handlers/deploy', with: { apps } }],
      }),
    );
    const flags = [`-config-file=${config}`, '-log-level=warn'];
    const agent = await Agent.start(tserf, { ...settings, flags });
    this.#agents.push(agent);
    return agent;
  }

  /** Writes a small release and returns the `tserf` arguments that deploy it. */
  async release(version: string): Promise<string[]> {
    const source = join(this.#dir, 'release');
    mkdirSync(source, { recursive: true });
    writeFileSync(join(source, 'version'), version);
    return ['deploy', 'shop', version, source, `-identity=${this.#dir}/ada`];
  }

  async close(): Promise<void> {
    await Promise.all(this.#agents.map((agent) => agent.kill()));
    rmSync(this.#dir, { recursive: true });
  }
}
