import { readJson } from '@tserf/agent/experimental';
import { type CommandOptions, runCommand, type z } from '@tserf/agent/plugin';
import { StepError } from '@tserf/rollout';
import { dockerRemedy } from '../app/remedies.js';

/** A signal that never aborts, for commands that should stop only on timeout. */
export const noSignal: AbortSignal = new AbortController().signal;

/** The label that holds the image reference on containers created by a deploy. */
export const imageLabel = 'tserf.image';

/** The label that says whether a container was created with secrets: `true` or `false`. */
export const secretsLabel = 'tserf.secrets';

/** Prefixes each formatted line, to distinguish it from the CLI's warnings. */
const mark = 'tserf:';

/** Runs the `docker` CLI. */
export class Docker {
  readonly timeoutMs: number;

  constructor(timeoutMs: number) {
    this.timeoutMs = timeoutMs;
  }

  /** @throws {ShellCommandError} */
  run(words: readonly string[], signal: AbortSignal, options: Partial<CommandOptions> = {}) {
    const { timeoutMs } = this;
    return runCommand(['docker', ...words], {
      name: `'docker ${words[0]}'`,
      signal,
      timeoutMs,
      remedy: dockerRemedy,
      ...options,
    });
  }

  /**
   * An app's ports, health checks and volumes are taken to be on this node.
   *
   * @throws {StepError} If the agent's context or `DOCKER_HOST` selects another machine's engine.
   */
  async requireLocalEngine(signal: AbortSignal): Promise<void> {
    // Podman has no contexts. If Docker's are broken, the next command says so.
    const [host = ''] = await this.format(
      ['context', 'inspect'],
      '{{.Endpoints.docker.Host}}',
      signal,
    ).catch(() => []);
    const [, machine] = /^(?:tcp|ssh):\/\/(?:.*@)?(\[.*\]|[^:/]+)/.exec(host) ?? [];
    if (machine === undefined || /^(?:localhost|127\.[\d.]+|\[::1\])$/.test(machine)) return;
    throw new StepError(
      `the agent's docker uses the engine on ${machine}, but the app must run on this node: select the local engine with DOCKER_HOST or "docker context use", as the agent's user`,
    );
  }

  /** Runs a command that lists or inspects objects, and returns the template's result for each. */
  async format(words: readonly string[], template: string, signal: AbortSignal): Promise<string[]> {
    const output = await this.run([...words, `--format=${mark}${template}`], signal);
    return output
      .split('\n')
      .flatMap((line) => (line.startsWith(mark) ? line.slice(mark.length) : []));
  }

  /** Inspects a container with a template that yields JSON. */
  async inspect<T>(name: string, template: string, schema: z.ZodType<T>, signal: AbortSignal) {
    const [json = ''] = await this.format(['container', 'inspect', name], template, signal);
    const value = readJson(schema, json);
    if (value === undefined) throw new StepError(`cannot parse Docker's output for ${name}`);
    return value;
  }

  /**
   * Returns a container's image, undefined if there is no such container, or an empty string if a
   * deploy did not create it.
   */
  async imageIn(name: string, signal: AbortSignal): Promise<string | undefined> {
    const [image] = await this.#list(name, `{{.Label "${imageLabel}"}}`, signal);
    return image;
  }

  /** Whether any of these containers was created with secrets. */
  async hasSecrets(names: readonly string[], signal: AbortSignal): Promise<boolean> {
    const labels = names.map((name) => this.#list(name, `{{.Label "${secretsLabel}"}}`, signal));
    return (await Promise.all(labels)).flat().includes('true');
  }

  async isRunning(name: string, signal: AbortSignal): Promise<boolean> {
    return (await this.#list(name, '{{.State}}', signal)).includes('running');
  }

  /** Whether a container publishes a port of this machine, or uses a network that isn't its own. */
  async mayListenOn(name: string, port: number): Promise<boolean> {
    if ((await this.imageIn(name, noSignal)) === undefined) return false;
    const template =
      '{{.HostConfig.NetworkMode}}{{range .HostConfig.PortBindings}}{{range .}} {{.HostPort}}{{end}}{{end}}';
    const [line = ''] = await this.format(['container', 'inspect', name], template, noSignal);
    const [network = '', ...ports] = line.split(' ');
    return /^(host$|container:)/.test(network) || ports.includes(String(port));
  }

  /**
   * Kills and deletes a container created by a deploy, along with its anonymous volumes. Named
   * volumes are kept.
   */
  async discard(name: string, signal: AbortSignal): Promise<void> {
    if (await this.imageIn(name, signal))
      await this.run(['rm', '--force', '--volumes', name], signal);
  }

  #list(name: string, template: string, signal: AbortSignal): Promise<string[]> {
    const filter = `--filter=name=^/${name.replaceAll('.', '[.]')}$`;
    return this.format(['ps', '--all', filter], template, signal);
  }
}
