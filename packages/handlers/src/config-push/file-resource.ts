import { posix } from 'node:path';
import { type KeptFiles, shortList, withDiskTimeout } from '@tserf/agent/experimental';
import { type HandlerContext, type Services, TserfError } from '@tserf/agent/plugin';
import {
  type Preview,
  type Resource,
  type ResourceHealth,
  type Restoration,
  type Rollouts,
  type StepContext,
  StepError,
  sha256Of,
  stepError,
  type VersionSpec,
} from '@tserf/rollout';
import { decryptSecret, hasHint } from '../shared/secrets/encryption.js';
import type { NodeKey } from '../shared/secrets/node-key.js';
import { type Accepted, accept, commandRefusal, requireRoles } from './acceptance.js';
import {
  type FileContent,
  fileContentSchema,
  isOriginal,
  knownContentSchema,
  problemsOf,
  requestedMode,
} from './file-content.js';
import { FileService } from './file-service.js';
import { ForeignFiles } from './foreign-files.js';
import { type FileWrite, ManagedFiles } from './managed-files.js';
import { limitReaders } from './modes.js';
import type { Options, Rule } from './options.js';
import { previewChanges } from './preview.js';
import type { PushStates } from './push-states.js';
import { renderTemplate } from './template.js';
import type { TemplateMembers } from './template-members.js';
import {
  checkTrustFile,
  neverRolledBack,
  refuseAliases,
  stampTrustFile,
  trustFileAt,
} from './trust-file.js';

export interface FileResourceHost extends Pick<Rollouts, 'files' | 'specs'> {
  readonly context: Pick<
    HandlerContext<Options>,
    'dir' | 'operators' | 'options' | 'self' | 'signal'
  > & { readonly services: Pick<Services, 'check'> };
  readonly states: PushStates;
  readonly kept: KeptFiles;
  readonly members: Pick<TemplateMembers, 'current' | 'ready' | 'isStarting'>;
  key(): Promise<NodeKey>;
  isForgotten(resource: string): boolean;
}

type Step = Pick<StepContext, 'fetchFiles' | 'signal' | 'enter'>;

/**
 * The files of one push. They are all validated, then all replaced before a single reload, and all
 * restored if their service fails. State lives in `PushStates`, so several instances can exist for
 * one resource.
 */
export class FileResource implements Resource {
  readonly service: Resource['service'];
  readonly drainMs: Resource['drainMs'];
  readonly #name: string;
  readonly #accepted: Accepted;
  readonly #host: FileResourceHost;
  readonly #files: ManagedFiles;
  readonly #foreign: ForeignFiles;
  readonly #service: FileService;
  readonly #isTrustFile: boolean;

  /** @throws {TserfError} If this node refuses the resource. */
  constructor(name: string, host: FileResourceHost) {
    const { context, states, kept } = host;
    const { dir, signal, options } = context;
    const accepted = accept(name, context);
    const { destination } = accepted;
    // A single file's directory must already exist, because a missing one probably means a typo in
    // the path.
    const createsDirs = destination.type === 'directory' || destination.paths.length > 1;
    const drains = accepted.rules.flatMap(({ drain }) => drain ?? []);
    this.service = accepted.service;
    this.drainMs = drains.length > 0 ? Math.max(...drains) : undefined;
    this.#name = name;
    this.#accepted = accepted;
    this.#host = host;
    const { root } = options;
    const foreign = new ForeignFiles(name, { states, kept, root });
    this.#foreign = foreign;
    this.#files = new ManagedFiles(name, { dir, signal, states, foreign, root, createsDirs });
    this.#service = new FileService(accepted, host);
    this.#isTrustFile = trustFileAt(name, context) !== undefined;
  }

  get health(): ResourceHealth | undefined {
    return this.#service.healthFor(this.#paths);
  }

  get knownContent() {
    return knownContentSchema;
  }

  async refuses({ content }: VersionSpec): Promise<string | undefined> {
    const problem = this.#host.states.problem(this.#name);
    if (problem !== undefined) return problem;
    if (isOriginal(content)) return this.#refusesOriginal();
    const { data, error } = fileContentSchema.safeParse(content);
    if (error !== undefined) return `this node cannot read the spec: ${problemsOf(error)}`;
    if (data.isTemplate && this.#isTrustFile)
      return `${this.#name} cannot be a template, because members choose their own tags and could inject content`;
    const { destination, rules } = this.#accepted;
    // The rules that apply to a directory depend on the files in it, so refuse a directory here
    // only if every rule does. `prepare` checks the individual files.
    const refusals = rules.map((rule) => commandRefusal(data, rule));
    const isRefused =
      destination.type === 'files' ? refusals.some(Boolean) : refusals.every(Boolean);
    if (isRefused) return refusals.find(Boolean);
    await withDiskTimeout(this.#files.locate(destination.dir));
    return this.#refusesSecret(data);
  }

  async prepare(spec: VersionSpec, step: StepContext): Promise<void> {
    const writes = await this.#writes(spec, step);
    await this.#authorize(spec, writes, step);
    await this.#refuseToLoseEdits(spec, writes, step);
    await this.#files.check(writes);
  }

  async preview(spec: VersionSpec, step: StepContext): Promise<Preview> {
    const writes = await this.#writes(spec, step);
    await this.#authorize(spec, writes, step);
    const changes = await previewChanges(this.#files, writes, step.signal);
    try {
      await this.#refuseToLoseEdits(spec, writes, step);
      await this.#files.check(writes, 'dry run');
      return { changes, isValidated: writes.some(({ validate }) => validate !== undefined) };
    } catch (problem) {
      return { changes, problem };
    }
  }

  async activate(spec: VersionSpec, step: StepContext): Promise<void> {
    const files = this.#files;
    await files.sweep();
    const reload = this.#reloadOf(spec);
    if (!step.isResuming) await files.begin();
    const writes = await this.#writes(spec, step);
    await this.#refuseToLoseEdits(spec, writes, step);
    const outcome = isOriginal(spec.content) ? 'restored' : 'managed';
    const removals = outcome === 'restored' ? files.removals(writes) : [];
    await files.replace({ key: keyOf(spec), writes, reload, outcome });
    if (removals.length > 0)
      step.remark?.(`removed what did not exist before: ${shortList(removals, 3)}`);
    this.#remarkOnCopies(step);
  }

  async restore(spec: VersionSpec | undefined, step: StepContext): Promise<Restoration> {
    const files = this.#files;
    await files.sweep();
    const { applied, journal } = files.state;
    const key = spec && keyOf(spec);
    const wouldChange = spec === undefined ? this.#changedPaths.length > 0 : applied?.key !== key;
    // Never roll back a trust file. Any member can make a rollout fail, and could use the rollback
    // to restore keys that were being removed.
    if (wouldChange && this.#isTrustFile)
      throw new TserfError(
        'DENIED',
        'this file is never rolled back automatically (push the version that you want to restore)',
      );
    if (step.isReconciling) await this.#refuseToLoseEdits(undefined, [], step);
    // Prefer the backups, because a template may render differently by now.
    if (spec === undefined || (journal && journal.previous?.key === key)) await files.undo();
    else if (wouldChange || journal?.isComplete === false) await this.activate(spec, step);
    this.#remarkOnCopies(step);
    if (this.#changedPaths.length > 0) return;
    await this.#service.findChecks();
    return 'unchanged';
  }

  async start(spec: VersionSpec | undefined, step: StepContext): Promise<void> {
    await this.#service.findChecks();
    const changed = this.#changedPaths;
    if (changed.length === 0 && isOriginal(spec?.content)) return;
    const paths = changed.length > 0 ? changed : this.#paths;
    await this.#service.reload(paths, this.#reloadOf(spec), step);
  }

  describeUndo(spec: VersionSpec | undefined): string | undefined {
    if (spec !== undefined) return undefined;
    const backups = Object.values(this.#files.state.journal?.backups ?? {});
    const effects = [
      ...(backups.some((backup) => backup !== null) ? ['the previous contents were restored'] : []),
      ...(backups.includes(null) ? ['what it had created was removed'] : []),
    ];
    return effects.join(', and ') || 'no file has changed';
  }

  async prune(specs: readonly VersionSpec[]): Promise<void> {
    if (specs.length === 0 && this.#host.isForgotten(this.#name)) await this.#files.forget();
  }

  async difference(): Promise<string | undefined> {
    if (this.#files.state.journal?.isComplete === false)
      return 'the last change did not complete: push again';
    const changes = (await this.#files.manualEdits()).map(({ path, isDeleted }) => {
      const name = path === this.#name ? '' : `${this.#relative(path)} `;
      return `${name}${isDeleted ? 'missing' : 'changed by hand'}`;
    });
    return changes.join(', ') || undefined;
  }

  async isStale(spec: VersionSpec): Promise<boolean> {
    if (isOriginal(spec.content)) return false;
    const { isTemplate, manifest } = contentOf(spec);
    if (this.#host.states.problem(this.#name) !== undefined) return false;
    const edits = await this.#files.manualEdits();
    // A trust file may have had a key removed by hand before it was deleted.
    if (edits.length > 0) return !this.#isTrustFile && edits.every(({ isDeleted }) => isDeleted);
    if (!isTemplate || this.#host.members.isStarting) return false;
    const { signal } = this.#host.context;
    const fetchFiles = async () => {
      const files = this.#host.files(manifest);
      await files.fetch({ from: [], signal });
      return files;
    };
    return this.#files.isNew(await this.#writes(spec, { signal, fetchFiles, enter: () => {} }));
  }

  /** The paths that are currently managed. */
  get #paths(): readonly string[] {
    const { destination } = this.#accepted;
    if (destination.type === 'files') return destination.paths;
    if (this.#host.states.problem(this.#name) !== undefined) return [];
    return Object.keys(this.#files.state.applied?.files ?? {});
  }

  /** The paths that the last change has touched. */
  get #changedPaths(): readonly string[] {
    return Object.keys(this.#files.state.journal?.backups ?? {});
  }

  /** The managed paths that had a file before they were first pushed. */
  get #replacedPaths(): readonly string[] {
    const files = Object.entries(this.#files.state.applied?.files ?? {});
    return files.flatMap(([path, { isCreated }]) => (isCreated ? [] : path));
  }

  #relative(path: string): string {
    return posix.relative(this.#accepted.destination.dir, path);
  }

  /** What goes back to the state before the first push is reloaded the way it was pushed. */
  #reloadOf(spec: VersionSpec | undefined): string | undefined {
    if (spec !== undefined && !isOriginal(spec.content)) return contentOf(spec).reload;
    // The node may have stopped accepting commands since the last push.
    const isAllowed =
      spec === undefined || this.#accepted.rules.some((rule) => rule.allow_commands);
    return isAllowed ? this.#files.state.journal?.reload : undefined;
  }

  #remarkOnCopies(step: StepContext): void {
    const remark = this.#foreign.takeRemark();
    if (remark !== undefined) step.remark?.(remark);
  }

  async #refusesOriginal(): Promise<string | undefined> {
    if (this.#isTrustFile) return neverRolledBack;
    for (const path of this.#replacedPaths)
      if ((await this.#foreign.original(path)) === undefined) return noOriginal(path);
    return undefined;
  }

  async #refusesSecret({ secretFor, isTemplate, mode }: FileContent) {
    if (secretFor === undefined) return undefined;
    const { context, key } = this.#host;
    // Secrets require signed commands. Otherwise any member could roll out the same secret with a
    // different owner or different commands.
    if (context.options.unsigned || context.operators?.policy.signatures !== 'require')
      return "this node refuses secrets because it accepts unsigned commands (set 'signatures: require')";
    if (isTemplate) return 'a secret cannot be a template';
    if (this.#isTrustFile) return `${this.#name} cannot be a secret`;
    if (mode?.endsWith('0') === false)
      return `the mode ${mode} would expose the secret to all users (use 600 or 640)`;
    if (hasHint(secretFor, (await key()).publicKey)) return undefined;
    return "the secret is not encrypted for this node (push it again with -secret, and confirm the node's key)";
  }

  /**
   * Checks that the push may write or remove each of its files. The engine has already checked the
   * signer's role for the resource, but a directory also requires the role for each affected file.
   */
  async #authorize(
    spec: VersionSpec,
    writes: readonly FileWrite[],
    step: StepContext,
  ): Promise<void> {
    this.#files.refuseForeign(writes);
    const { context } = this.#host;
    const paths = [...writes.map(({ path }) => path), ...this.#files.removals(writes)];
    await refuseAliases(this.#name, paths, context);
    // A node may repair what it has and render it again, even if the signer is no longer trusted.
    const isInstalled = step.isReconciling && this.#files.state.applied?.key === keyOf(spec);
    if (this.#accepted.destination.type === 'directory' && !isInstalled)
      await requireRoles(spec, paths, context);
  }

  /**
   * Rejects if manual edits would be lost. `-overwrite` applies only during the rollout itself, not
   * when the node reconciles later, or in a rollback to that version.
   */
  async #refuseToLoseEdits(
    spec: VersionSpec | undefined,
    writes: readonly FileWrite[],
    step: StepContext,
  ) {
    const isPush = spec !== undefined && spec.type === 'update' && !step.isReconciling;
    if (isPush && !isOriginal(spec.content) && contentOf(spec).overwrites) return;
    const removals = this.#files.removals(writes);
    for (const { path, isDeleted } of await this.#files.manualEdits()) {
      const write = writes.find((each) => each.path === path);
      const isTouched = spec === undefined || write !== undefined || removals.includes(path);
      if (isDeleted || !isTouched) continue;
      // The pushed version already includes the manual edit.
      if (write && (await this.#files.read(path))?.content.equals(write.content)) continue;
      const name = path === this.#name ? 'the file' : path;
      const then = spec !== undefined && isOriginal(spec.content) ? ', and then roll back' : '';
      throw new TserfError(
        'CONFLICT',
        `${name} was changed by hand (to replace it, push with -overwrite${then})`,
      );
    }
  }

  /**
   * Fetches a spec's files, checks that this node accepts each one, and computes their contents.
   */
  async #writes(spec: VersionSpec, step: Step): Promise<FileWrite[]> {
    if (isOriginal(spec.content)) return this.#originalWrites(step);
    const content = contentOf(spec);
    const { destination } = this.#accepted;
    const isSecret = content.secretFor !== undefined;
    const writes: FileWrite[] = [];
    for (const entry of await (await step.fetchFiles()).read()) {
      if (entry.type === 'directory') continue;
      const path = posix.join(destination.dir, entry.path);
      if (entry.type === 'link')
        throw new TserfError('INVALID', `${path} is a link, and only files can be pushed`);
      if (destination.type === 'files' && !destination.paths.includes(path))
        throw new TserfError('INVALID', `${path} is not part of ${this.#name}`);
      const rule = this.#accepted.ruleOf(path);
      const refusal = commandRefusal(content, rule);
      if (refusal !== undefined) throw new TserfError('DENIED', refusal);
      writes.push({
        path,
        content: await this.#contentAt(path, Buffer.from(entry.bytes), spec, step.signal),
        mode: requestedMode(content) ?? (await this.#limitedMode(path, entry.mode)),
        newFileMode: entry.mode,
        owner: content.owner,
        isSecret,
        validate: this.#validator(path, rule, spec, step),
      });
    }
    if (destination.type === 'files' && writes.length < destination.paths.length)
      throw new TserfError('INVALID', `the spec is missing some files of ${this.#name}`);
    return writes;
  }

  /** Returns a new mode for a file that is pushed for the first time, if it has too many readers. */
  async #limitedMode(path: string, limit: number): Promise<number | undefined> {
    // A push can arrive before this node has acted on a `forget`.
    const isManaged = this.#files.state.applied?.files[path] !== undefined;
    if (isManaged && !this.#host.isForgotten(this.#name)) return undefined;
    const found = await this.#files.read(path);
    if (found === undefined || limitReaders(found.mode, limit) === found.mode) return undefined;
    if (![0, found.uid].includes(process.geteuid?.() ?? 0))
      throw new TserfError(
        'MISCONFIGURED',
        `${path} is more readable than its source, and the agent cannot change that because it doesn't own the file (to keep its mode, push with -mode=${(found.mode & 0o777).toString(8)})`,
      );
    return limitReaders(found.mode, limit) & 0o777;
  }

  async #originalWrites(step: Step): Promise<FileWrite[]> {
    const writes: FileWrite[] = [];
    for (const path of this.#replacedPaths) {
      const original = await this.#foreign.original(path);
      if (original === undefined) throw new TserfError('NOT_FOUND', noOriginal(path));
      const { content, mode, uid, gid } = original;
      const now = await this.#files.read(path);
      const owner = now?.uid === uid && now.gid === gid ? undefined : `${uid}:${gid}`;
      const rule = this.#accepted.ruleOf(path);
      // Whoever may push a file need not be allowed to read the one that was there.
      const validate = this.#commandValidator(path, rule, rule.validate, step, true);
      writes.push({ path, content, mode: mode & 0o777, owner, validate });
    }
    return writes;
  }

  /** Decrypts a secret, or renders a template. */
  async #contentAt(path: string, bytes: Buffer, spec: VersionSpec, signal: AbortSignal) {
    const { members, context, key } = this.#host;
    const { isTemplate, secretFor } = contentOf(spec);
    if (secretFor !== undefined) return decryptSecret(path, bytes, (await key()).identity);
    if (this.#isTrustFile) return stampTrustFile(this.#files.locate(path), bytes, spec, context);
    if (!isTemplate) return bytes;
    await members.ready(signal);
    const cluster = { self: context.self, members: () => members.current(), signal };
    return Buffer.from(await renderTemplate(path, bytes, cluster));
  }

  #validator(path: string, rule: Rule, spec: VersionSpec, step: Step): FileWrite['validate'] {
    const { validate = rule.validate, secretFor } = contentOf(spec);
    if (this.#isTrustFile) return (draft) => checkTrustFile(spec, draft, this.#host.context);
    return this.#commandValidator(path, rule, validate, step, secretFor !== undefined);
  }

  #commandValidator(
    path: string,
    rule: Rule,
    validate: string | undefined,
    step: Step,
    isSecret: boolean,
  ): FileWrite['validate'] {
    if (validate === undefined) return undefined;
    return async (draft) => {
      step.enter('validating');
      await this.#service
        .run('validate', validate, step, { rule, file: draft, isSecret })
        .catch((error) => {
          const { message, output } = stepError(error);
          throw path === this.#name ? error : new StepError(`${path}: ${message}`, output);
        });
    };
  }
}

function noOriginal(path: string): string {
  return `this node has no copy of the original ${path}: it was removed, or tserf has written the file without keeping one`;
}

/** Returns a key that is equal for all specs that produce the same files. */
function keyOf(spec: VersionSpec): string {
  return sha256Of(JSON.stringify(knownContentSchema.parse(spec.content)));
}

/**
 * Returns the spec's content, which is valid because the engine only passes specs that `refuses`
 * has accepted.
 */
function contentOf({ content }: VersionSpec): FileContent {
  return fileContentSchema.parse(content);
}
