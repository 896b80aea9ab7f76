import { readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { fromDisk, type HandlerContext, runCommand, type Services } from '@tserf/agent/plugin';
import type { Resource, ResourceHealth, RolloutFiles, Spec, StepContext } from '@tserf/rollout';
import { healthOf, StepError, serviceLog, sha256Of } from '@tserf/rollout';
import { type FileContent, fileContentSchema, pathProblem, problemsOf } from './file-content.js';
import { ManagedFile } from './managed-file.js';
import { type Options, type Rule, ruleFor, ruleSchema } from './options.js';
import { hideOutput, withoutOutput } from './secret/hide-output.js';
import { decryptSecret, hasHint } from './secret/index.js';
import type { NodeKey } from './secret/node-key.js';
import { renderTemplate } from './template.js';
import type { TemplateMembers } from './template-members.js';
import { checkTrustFile, stampTrustFile, trustFileAt } from './trust-file.js';

export interface FileResourceHost {
  readonly context: Pick<
    HandlerContext<Options>,
    'dir' | 'operators' | 'options' | 'self' | 'signal'
  > & { readonly services: Pick<Services, 'check'> };
  readonly files: Pick<RolloutFiles, 'fetch'>;
  readonly members: Pick<TemplateMembers, 'current' | 'ready'>;
  key(): Promise<NodeKey>;
  /** All specs that this node knows, including those that it tries. */
  specs(): readonly Spec[];
}

/** The file at this path, or the reason why this node does not accept it. */
export function fileResource(path: string, host: FileResourceHost): FileResource | string {
  const { options } = host.context;
  if (trustFileAt(path, host.context))
    return options.unsigned
      ? `${path} needs a signed command, and this node has the option 'unsigned'`
      : (pathProblem(path) ?? new FileResource(path, ruleSchema.parse({ path }), host));
  const rule = ruleFor(path, options);
  if (rule !== undefined) return pathProblem(path) ?? new FileResource(path, rule, host);
  const allowed = options.files.map((each) => each.path).join(', ') || 'none';
  const operators = host.context.operators?.policy.files.operators;
  const hint =
    operators && basename(operators) === basename(path)
      ? `; its operators are in ${operators}`
      : '';
  return `this node does not accept ${path} (its option 'files' allows: ${allowed}${hint})`;
}

/**
 * A pushed file. It is validated, replaced atomically, and put back when its service does not accept it. All its state is on the disk, so
 * there can be several objects for one file.
 */
class FileResource implements Resource {
  readonly service: Resource['service'];
  readonly drainMs: Resource['drainMs'];
  readonly #rule: Rule;
  readonly #host: FileResourceHost;
  readonly #file: ManagedFile;
  /** Whether the last `start` has found no check for the service, so that there is nothing to wait for. */
  #isUnchecked = false;

  constructor(path: string, rule: Rule, host: FileResourceHost) {
    const { context } = host;
    this.#rule = rule;
    this.#host = host;
    this.#file = new ManagedFile(join(context.options.root, path), context);
    this.service = rule.service;
    this.drainMs = rule.drain;
  }

  get health(): ResourceHealth | undefined {
    const health =
      healthOf(this.#rule, async () => ({ file: this.#file.path })) ?? this.#serviceHealth;
    return health && hideOutput(health, () => this.#seesSecrets);
  }

  async refuses({ resource, content }: Spec): Promise<string | undefined> {
    const rule = this.#rule;
    const { data, error } = fileContentSchema.safeParse(content);
    if (error !== undefined) return `this node cannot read the spec: ${problemsOf(error)}`;
    if (data.isTemplate && trustFileAt(resource, this.#host.context))
      return `${resource} cannot be a template, because members choose their own tags`;
    for (const name of ['validate', 'reload'] as const) {
      const command = data[name];
      if (command === undefined || command === rule[name] || rule.allow_commands) continue;
      const remedy = `add it as '${name}' to ${rule.path} in the option 'files', or set 'allow_commands'`;
      return `this node does not accept the command '${command}' (${remedy})`;
    }
    await fromDisk(this.#file.path);
    return this.#refusesSecret(resource, data);
  }

  async prepare(spec: Spec, context: StepContext): Promise<void> {
    await this.#protect(spec, context);
    const change = await this.#change(spec, context);
    await this.#file.check(change);
  }

  async activate(spec: Spec | undefined, context: StepContext): Promise<void> {
    const { before, spec: current } = this.#file.memory;
    // Any member can make a rollout fail, and would so bring back the keys that it removes.
    const wouldChange = spec === undefined ? before !== undefined : current !== keyOf(spec);
    if (context.isRollingBack && wouldChange && trustFileAt(this.#rule.path, this.#host.context))
      throw new Error('this file is never rolled back automatically (push the one that you want)');
    if (context.isRollingBack && context.isReconciling) await this.#protect(spec, context);
    if (spec === undefined) return this.#file.putBack();
    if (context.isRollingBack) {
      // A template may have another result by now.
      if (before?.spec === keyOf(spec)) return this.#file.putBack();
      if (current === keyOf(spec)) return;
    }
    await this.#file.begin();
    await this.#protect(spec, context);
    await this.#file.replace(await this.#change(spec, context));
  }

  async start(spec: Spec | undefined, { enter, isRollingBack }: StepContext): Promise<void> {
    const { service, health } = this.#rule;
    if (service !== undefined && health === undefined)
      this.#isUnchecked = (await this.#host.context.services.check(service)) === undefined;
    const { before } = this.#file.memory;
    // Nothing was put back.
    if ((spec === undefined || isRollingBack) && before === undefined) return;
    const { reload } = spec === undefined ? (before ?? {}) : this.#commandsOf(spec);
    if (reload === undefined) return;
    enter('reloading');
    await this.#run(reload, this.#file.path, { name: "the hook 'reload'", leavesGroup: true });
  }

  async prune(specs: readonly Spec[]): Promise<void> {
    if (specs.every(({ content }) => content === undefined)) await this.#file.forget();
  }

  async difference(): Promise<string | undefined> {
    return this.#file.memory.isReplacing
      ? 'the last change is incomplete: push the file again'
      : this.#file.difference();
  }

  async isStale(spec: Spec): Promise<boolean> {
    if (!contentOf(spec).isTemplate || (await this.#file.difference()) !== undefined) return false;
    const step = { signal: this.#host.context.signal, sources: [], enter: () => undefined };
    return this.#file.isNew(await this.#read(spec, step));
  }

  async #refusesSecret(path: string, { secretFor, isTemplate, mode }: FileContent) {
    if (secretFor === undefined) return undefined;
    const { context, key } = this.#host;
    // Otherwise, any member could roll out the same secret with another owner, or other commands.
    if (context.options.unsigned || context.operators?.policy.signatures !== 'require')
      return "this node takes no secrets, because it accepts unsigned commands (set 'signatures: require')";
    if (isTemplate) return 'a secret cannot be a template';
    if (trustFileAt(path, context)) return `${path} cannot be a secret`;
    if (mode?.endsWith('0') === false)
      return `the mode ${mode} opens the secret to all users (use 600 or 640)`;
    if (hasHint(secretFor, (await key()).publicKey)) return undefined;
    return 'the secret is not encrypted for this node (push it again with -secret, and confirm its key)';
  }

  /** Whether the commands may read a secret. All files of a rule have the same commands. */
  get #seesSecrets(): boolean {
    const { context, specs } = this.#host;
    return specs().some(
      ({ resource, content }) =>
        content?.['secretFor'] !== undefined && ruleFor(resource, context.options) === this.#rule,
    );
  }

  /** The checks that other rules and plugins have for the service. Their owners watch them, so there is no `watch`. */
  get #serviceHealth(): ResourceHealth | undefined {
    const { service, health_timeout, healthy_for } = this.#rule;
    if (service === undefined || this.#isUnchecked) return undefined;
    return {
      timeoutMs: health_timeout,
      healthyForMs: healthy_for,
      check: async () => {
        const { problem } = (await this.#host.context.services.check(service)) ?? {};
        if (problem !== undefined) throw new StepError(`${service}: ${problem}`);
      },
      output: (signal) => serviceLog(this.#rule, { file: this.#file.path, signal }),
    };
  }

  /** Rejects if the file has changes that would be lost. `-overwrite` covers only those that exist during its rollout. */
  async #protect(spec: Spec | undefined, { isReconciling }: StepContext): Promise<void> {
    const mayOverwrite = spec !== undefined && contentOf(spec).overwrites && !isReconciling;
    if (mayOverwrite || (await this.#file.difference()) !== 'changed by hand') return;
    throw new Error('the file was changed by hand (to replace it, push with -overwrite)');
  }

  async #change(spec: Spec, context: StepContext) {
    const isSecret = contentOf(spec).secretFor !== undefined;
    const { mode = isSecret ? '600' : undefined, owner } = contentOf(spec);
    const { validate, reload } = this.#commandsOf(spec);
    return {
      content: await this.#read(spec, context),
      mode: mode === undefined ? undefined : Number.parseInt(mode, 8),
      owner,
      isSecret,
      spec: keyOf(spec),
      reload,
      validate: async (path: string) => {
        await checkTrustFile(spec, path, this.#host.context);
        if (validate === undefined) return;
        context.enter('validating');
        await this.#run(validate, path, { name: "the hook 'validate'" });
      },
    };
  }

  /** Fetches the file, and decrypts a secret or renders a template. */
  async #read(
    spec: Spec,
    { sources, signal, enter }: Pick<StepContext, 'sources' | 'signal' | 'enter'>,
  ): Promise<Uint8Array> {
    const { files, members, context, key } = this.#host;
    const { file, isTemplate, secretFor } = contentOf(spec);
    const onProgress = (bytes: number) =>
      enter(`fetching ${Math.floor((100 * bytes) / Math.max(1, file.sizeBytes))} %`);
    const content = await readFile(await files.fetch(file, { from: sources, signal, onProgress }));
    if (secretFor !== undefined)
      return decryptSecret(spec.resource, content, (await key()).identity);
    if (trustFileAt(spec.resource, context))
      return stampTrustFile(this.#file.path, content, spec, context);
    if (!isTemplate) return content;
    await members.ready(signal);
    const cluster = { self: context.self, members: () => members.current(), signal };
    return Buffer.from(await renderTemplate(new TextDecoder().decode(content), cluster));
  }

  #commandsOf(spec: Spec): Pick<FileContent, 'validate' | 'reload'> {
    const { validate = this.#rule.validate, reload = this.#rule.reload } = contentOf(spec);
    return { validate, reload };
  }

  async #run(command: string, file: string, options = {}): Promise<void> {
    const { signal } = this.#host.context;
    const { command_timeout: timeoutMs } = this.#rule;
    await runCommand(command, { signal, timeoutMs, file, ...options }).catch((error) => {
      throw this.#seesSecrets ? withoutOutput(error) : error;
    });
  }
}

/** The same for all specs that lead to the same file. */
function keyOf(spec: Spec): string {
  return sha256Of(JSON.stringify(contentOf(spec)));
}

/** The engine passes only specs that `refuses` has accepted. */
function contentOf({ content }: Spec): FileContent {
  return fileContentSchema.parse(content);
}
