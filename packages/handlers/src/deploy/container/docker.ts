import { type CommandOptions, readJson, runCommand, type z } from '@tserf/agent/plugin';
import { StepError } from '@tserf/rollout';

/** For commands that are stopped only by their time limit. */
export const noSignal: AbortSignal = new AbortController().signal;

/** Containers that a deploy has created have their image in this label. */
export const imageLabel = 'tserf.image';

/** Precedes each formatted line, because the CLI may print warnings, too. */
const mark = 'tserf:';

/** Runs the `docker` CLI. */
export class Docker {
  readonly timeoutMs: number;

  constructor(timeoutMs: number) {
    this.timeoutMs = timeoutMs;
  }

  /** @throws {ShellCommandError} */
  run(words: readonly string[], signal: AbortSignal, options: Partial<CommandOptions> = {}) {
    return runCommand(['docker', ...words], { signal, timeoutMs: this.timeoutMs, ...options });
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
    if (value === undefined) throw new StepError(`cannot read what Docker says about ${name}`);
    return value;
  }

  /** The image of a container: undefined if there is no such container, and empty if it is from no deploy. */
  async imageIn(name: string, signal: AbortSignal): Promise<string | undefined> {
    const [image] = await this.#list(name, `{{.Label "${imageLabel}"}}`, signal);
    return image;
  }

  async isRunning(name: string, signal: AbortSignal): Promise<boolean> {
    return (await this.#list(name, '{{.State}}', signal)).includes('running');
  }

  /** Kills and deletes a container that a deploy has created, with its anonymous volumes. Named ones stay. */
  async discard(name: string, signal: AbortSignal): Promise<void> {
    if (await this.imageIn(name, signal))
      await this.run(['rm', '--force', '--volumes', name], signal);
  }

  #list(name: string, template: string, signal: AbortSignal): Promise<string[]> {
    const filter = `--filter=name=^/${name.replaceAll('.', '[.]')}$`;
    return this.format(['ps', '--all', filter], template, signal);
  }
}
