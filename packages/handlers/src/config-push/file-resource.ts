import { readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { fromDisk, type HandlerContext, runCommand } from '@tserf/agent/plugin';
import type { FileTransfer, Item, Order, StepContext } from '@tserf/rollout';
import { healthOf, problemsOf, sha256Of } from '@tserf/rollout';
import { type FileContent, fileContentSchema, pathProblem } from './file-content.js';
import { ManagedFile } from './managed-file.js';
import { type Options, type Rule, ruleFor, ruleSchema } from './options.js';
import { hideOutput, withoutOutput } from './secret/hide-output.js';
import { decryptSecret, hasHint } from './secret/index.js';
import type { NodeKey } from './secret/node-key.js';
import { renderTemplate } from './template.js';
import type { TemplateMembers } from './template-members.js';
import { checkTrustFile, refuseOlder, trustFileAt, withStamp } from './trust-file.js';

export interface FileItemHost {
  readonly context: Pick<
    HandlerContext<Options>,
    'dir' | 'operators' | 'options' | 'self' | 'signal'
  >;
  readonly files: Pick<FileTransfer, 'fetch'>;
  readonly members: Pick<TemplateMembers, 'current' | 'ready'>;
  key(): Promise<NodeKey>;
  /** All orders that this node knows, including those that it tries. */
  orders(): readonly Order[];
  /** Deletes the sent files that no order needs. Several items may have the same content. */
  tidy(): Promise<void>;
}

/** The file at this path, or the reason why this node does not accept it. */
export function fileItem(path: string, host: FileItemHost): FileItem | string {
  const { options } = host.context;
  if (trustFileAt(path, host.context))
    return options.unsigned
      ? `${path} needs a signed command, and this node has the option 'unsigned'`
      : (pathProblem(path) ?? new FileItem(path, ruleSchema.parse({ path }), host));
  const rule = ruleFor(path, options);
  if (rule !== undefined) return pathProblem(path) ?? new FileItem(path, rule, host);
  const allowed = options.files.map((each) => each.path).join(', ') || 'none';
  const operators = host.context.operators?.policy.files.operators;
  const hint =
    operators && basename(operators) === basename(path)
      ? `; its operators are in ${operators}`
      : '';
  return `this node does not accept ${path} (its option 'files' allows: ${allowed}${hint})`;
}

/**
 * A pushed file. It is validated, replaced in one step, and put back when its service does not accept it. All its state is on the disk, so
 * there can be several objects for one file.
 */
class FileItem implements Item {
  readonly health: Item['health'];
  readonly drainMs: Item['drainMs'];
  readonly #rule: Rule;
  readonly #host: FileItemHost;
  readonly #file: ManagedFile;

  constructor(path: string, rule: Rule, host: FileItemHost) {
    const { context } = host;
    this.#rule = rule;
    this.#host = host;
    this.#file = new ManagedFile(join(context.options.root, path), context);
    const health = healthOf(rule, async () => ({ file: this.#file.path }));
    this.health = health && hideOutput(health, () => this.#seesSecrets);
    this.drainMs = rule.drain;
  }

  async refuses({ resource, content }: Order): Promise<string | undefined> {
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

  async prepare(order: Order, context: StepContext): Promise<void> {
    await this.#protect(order);
    const change = await this.#change(order, context);
    if (trustFileAt(order.resource, this.#host.context))
      await refuseOlder(order, this.#file.path, change.content);
    await this.#file.check(change);
  }

  async place(order: Order | undefined, context: StepContext): Promise<void> {
    const { before, order: current } = this.#file.memory;
    // Any member can make a rollout fail, and would so bring back the keys that it removes.
    const wouldChange = order === undefined ? before !== undefined : current !== keyOf(order);
    if (context.isGoingBack && wouldChange && trustFileAt(this.#rule.path, this.#host.context))
      throw new Error('this file is never rolled back automatically (push the one that you want)');
    if (order === undefined) return this.#file.putBack();
    if (context.isGoingBack) {
      // A template may have another result by now.
      if (before?.order === keyOf(order)) return this.#file.putBack();
      if (current === keyOf(order)) return;
    }
    await this.#file.begin();
    await this.#protect(order);
    await this.#file.replace(await this.#change(order, context));
  }

  async start(order: Order | undefined, { enter, isGoingBack }: StepContext): Promise<void> {
    const { before } = this.#file.memory;
    // Nothing was put back.
    if ((order === undefined || isGoingBack) && before === undefined) return;
    const { reload } = order === undefined ? (before ?? {}) : this.#commandsOf(order);
    if (reload === undefined) return;
    enter('reloading');
    await this.#run(reload, this.#file.path, { leavesGroup: true });
  }

  async tidy(orders: readonly Order[]): Promise<void> {
    if (orders.every(({ content }) => content === undefined)) await this.#file.forget();
    await this.#host.tidy();
  }

  async find(): Promise<undefined> {
    return undefined;
  }

  async difference(): Promise<string | undefined> {
    return this.#file.memory.isReplacing
      ? 'the last change is incomplete: push the file again'
      : this.#file.difference();
  }

  async isStale(order: Order): Promise<boolean> {
    if (!contentOf(order).isTemplate || (await this.#file.difference()) !== undefined) return false;
    const step = { signal: this.#host.context.signal, sources: [], enter: () => undefined };
    return this.#file.isNew(await this.#read(order, step));
  }

  async #refusesSecret(path: string, { secretFor, isTemplate, mode }: FileContent) {
    if (secretFor === undefined) return undefined;
    const { context, key } = this.#host;
    // Otherwise, any member could order the same secret with another owner, or other commands.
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
    const { context, orders } = this.#host;
    return orders().some(
      ({ resource, content }) =>
        content?.['secretFor'] !== undefined && ruleFor(resource, context.options) === this.#rule,
    );
  }

  /** Rejects if the file has changes that would be lost. */
  async #protect(order: Order): Promise<void> {
    if (contentOf(order).overwrites || (await this.#file.difference()) !== 'changed by hand')
      return;
    throw new Error('the file was changed by hand (to replace it, push with -overwrite)');
  }

  async #change(order: Order, context: StepContext) {
    const isSecret = contentOf(order).secretFor !== undefined;
    const { mode = isSecret ? '600' : undefined, owner } = contentOf(order);
    const { validate, reload } = this.#commandsOf(order);
    return {
      content: await this.#read(order, context),
      mode: mode === undefined ? undefined : Number.parseInt(mode, 8),
      owner,
      isSecret,
      order: keyOf(order),
      reload,
      validate: async (path: string) => {
        await checkTrustFile(order, path, this.#host.context);
        if (validate === undefined) return;
        context.enter('validating');
        await this.#run(validate, path);
      },
    };
  }

  /** Fetches the file, and decrypts a secret or renders a template. */
  async #read(order: Order, { sources, signal, enter }: StepContext): Promise<Uint8Array> {
    const { files, members, context, key } = this.#host;
    const { file, isTemplate, secretFor } = contentOf(order);
    const onProgress = (bytes: number) =>
      enter(`fetching ${Math.floor((100 * bytes) / Math.max(1, file.sizeBytes))} %`);
    const content = await readFile(await files.fetch(file, { from: sources, signal, onProgress }));
    if (secretFor !== undefined)
      return decryptSecret(order.resource, content, (await key()).identity);
    if (trustFileAt(order.resource, context)) return withStamp(content, order);
    if (!isTemplate) return content;
    await members.ready(signal);
    const cluster = { self: context.self, members: () => members.current(), signal };
    return Buffer.from(await renderTemplate(new TextDecoder().decode(content), cluster));
  }

  #commandsOf(order: Order): Pick<FileContent, 'validate' | 'reload'> {
    const { validate = this.#rule.validate, reload = this.#rule.reload } = contentOf(order);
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

/** The same for all orders that lead to the same file. */
function keyOf(order: Order): string {
  return sha256Of(JSON.stringify(contentOf(order)));
}

/** The engine passes only orders that `refuses` has accepted. */
function contentOf({ content }: Order): FileContent {
  return fileContentSchema.parse(content);
}
