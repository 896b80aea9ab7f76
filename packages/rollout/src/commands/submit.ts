import { hostname, userInfo } from 'node:os';
import { abortable, type LeaseHolder } from '@tserf/agent/experimental';
import { shellWord, TserfError } from '@tserf/agent/plugin';
import type { SignerContext } from '@tserf/command';
import {
  type AgentContext,
  CommandError,
  printLine,
  type RpcClient,
  showText,
  type signerFlags,
} from '@tserf/command';
import type { Patterns } from '@tserf/command/experimental';
import { findSigner, NoKeyError } from '@tserf/command/signing';
import { progressBar } from '@tserf/command/terminal';
import {
  type CommandFields,
  Operator,
  type OperatorOptions,
  type SubmitOptions,
} from '../client/operator.js';
import { requestsOf } from '../client/requests.js';
import { ownerOf } from '../protocol/auxiliary.js';
import { actionFor, type RolloutKind } from '../protocol/kind.js';
import { sampleText } from '../protocol/limits.js';
import type { Plan } from '../protocol/plan.js';
import type { Change, Draft, EngineRequests } from '../protocol/requests.js';
import type { Assignment } from '../protocol/spec.js';
import type { RolloutRef } from '../protocol/status.js';
import type { ExpectedStops } from '../protocol/stop.js';
import type { Update } from './definition.js';
import { stopText } from './progress-text.js';
import { upload, uploadSummary } from './upload.js';

/** Identifies a resource, and the agent through which to change it. */
export interface SubmitterOptions {
  readonly context: AgentContext<typeof signerFlags>;
  readonly client: RpcClient;
  readonly kind: RolloutKind;
  readonly otherActions?: readonly string[] | undefined;
  readonly resource: string;
  /**
   * Whether to fail immediately if the key given with `-identity` lacks the required role, so that
   * a command that makes several changes does not stop halfway.
   */
  readonly checksRole?: boolean;
  /** Set for a command that leaves the desired state as it is, such as a restart or `cancel`. */
  readonly allowsExpiringKey?: boolean;
}

interface Signer {
  readonly action: string;
  readonly sign: NonNullable<OperatorOptions['sign']>;
}

/** An update whose files have been uploaded to the agent. */
export type Staged = Extract<Change, { type: 'update' }>;

/** Controls how a change is rolled out. */
export interface Pace extends Pick<SubmitOptions, 'waits' | 'rebase'> {
  readonly plan: Plan;
}

/** Returns the engine's requests, bound to the client's agent. */
export function requestsVia(client: RpcClient, { protocol }: RolloutKind): EngineRequests {
  return requestsOf(protocol, (request, input) => client.call(request, input));
}

/**
 * Submits changes to one resource from the CLI. It finds the user's key, uploads files, and reports
 * what it is waiting for.
 */
export class Submitter {
  /** The action name that commands are signed with, or undefined if they are not signed. */
  readonly signedAction: string | undefined;
  readonly options: SubmitterOptions;
  /** Signs with the user's key. */
  readonly operator: Operator;
  readonly #onClockSkew = (problem: string) => this.#report(`Waiting, because ${problem}`);

  /**
   * Creates a submitter. It looks up the signing key first, so that a missing key fails before the
   * slow work of preparing an update.
   */
  static async open(options: SubmitterOptions): Promise<Submitter> {
    const { context, client, kind, otherActions = [], resource, checksRole = false } = options;
    const rule = await client.call(kind.protocol.requests.signing, { resource });
    if (rule === null) return new Submitter(options, undefined);
    const action = otherActions.includes(rule.action) ? rule.action : actionFor(kind, resource);
    try {
      const needs = { checksRole, isLasting: !options.allowsExpiringKey };
      const signer = await findSigner(context, client, { action, resource }, needs);
      const sign = (fields: CommandFields) => signer({ action, ...fields });
      return new Submitter(options, { action, sign });
    } catch (error) {
      if (!(error instanceof NoKeyError) || rule.signatures !== 'log') throw error;
      report(context, `Warning: with 'signatures: require', this would fail: ${error.message}`);
      return new Submitter(options, undefined);
    }
  }

  private constructor(options: SubmitterOptions, signer: Signer | undefined) {
    const requests = requestsVia(options.client, options.kind);
    this.signedAction = signer?.action;
    this.options = options;
    this.operator = new Operator({ requests, by: whoami(), sign: signer?.sign });
  }

  /** Uploads a version's files, and asks the agent to validate and resolve its content. */
  async stage(
    update: Update,
    { version, to }: Pick<Assignment, 'version' | 'to'>,
    { isQuiet = false } = {},
  ): Promise<Staged> {
    const { context, client, kind, resource } = this.options;
    const { files, params, signedContent } = update;
    const sentBytes = files && (await upload(client, kind, files, progressBar(context.io.stderr)));
    const content = { ...update.content, ...(files && { manifest: files.manifest }) };
    const request = { resource, version, content, params };
    const staged = await client.call(kind.protocol.requests.stage, request);
    const { content: offered, changes, remarks = [] } = staged;
    for (const remark of remarks) printLine(context.io.stderr, showText(remark));
    if (files !== undefined && !isQuiet)
      this.#report(uploadSummary(files, changes, sentBytes ?? 0));
    // The agent's offer is not trusted, so only content that the command can vouch for is signed.
    const known = signedContent === undefined ? content : signedContent(offered);
    const signed = this.signedAction === undefined ? offered : known;
    const isKept = signed === undefined;
    return {
      type: 'update',
      resource,
      version,
      to,
      content: signed ?? offered,
      isKept,
      ...(update.ignoresCache && { ignoresCache: true }),
    };
  }

  /** Stops managing the resource. Rejects if it was never managed, unless `mayBeUnknown` is set. */
  forget({ mayBeUnknown = false } = {}): Promise<void> {
    const onClockSkew = this.#onClockSkew;
    return this.operator.forget(this.options.resource, { onClockSkew, mayBeUnknown });
  }

  /** See {@link Operator.stop}. */
  stop(expected: ExpectedStops): Promise<void> {
    return this.operator.stop(this.options.resource, { onClockSkew: this.#onClockSkew, expected });
  }

  /**
   * Starts the rollout of a change.
   *
   * @throws {NoReleaseError} If there is nothing to restart.
   * @throws {CommandError} After Ctrl-C in the queue.
   */
  async submit(change: Change, { plan, ...options }: Pace): Promise<RolloutRef> {
    let waitedFor: string | undefined;
    const leaving = new AbortController();
    const leaveQueue = () =>
      leaving.abort(
        new CommandError(
          'interrupted in the queue: the change was not started, and will not run later',
        ),
      );
    let ignoreSignal: (() => void) | undefined;
    let mayHaveStarted = false;
    const onWait = (holder: LeaseHolder) => {
      mayHaveStarted = false;
      leaving.signal.throwIfAborted();
      ignoreSignal ??= this.options.context.io.onSignal('SIGINT', leaveQueue);
      const text = waitText(holder);
      if (text !== waitedFor) this.#report(text);
      waitedFor = text;
    };
    const onDraft = ({ subject }: Draft) => {
      // The spec is about to be signed and sent, so a later Ctrl-C may not prevent the rollout.
      leaving.signal.throwIfAborted();
      ignoreSignal?.();
      ignoreSignal = undefined;
      mayHaveStarted = true;
      if (subject === undefined) return;
      const { version, to, keepers, stop } = subject;
      if (stop !== undefined)
        this.#report(`${change.resource} was ${stopText(stop)}. This starts it.`);
      if (change.type !== 'rollback') return;
      this.#report(`Rolling back to ${version} on ${targetsText(to)}`);
      if (keepers === undefined) return;
      const stays = keepers.count > 0 ? `stays on ${sampleText(keepers)}, and ` : '';
      const remedy = `until the next "tserf ${this.options.kind.command}" without -to`;
      this.#report(
        `Note: the version being undone ${stays}may still be installed on new nodes, ${remedy}`,
      );
    };
    const onClockSkew = this.#onClockSkew;
    const submit = () =>
      this.operator.submit(change, plan, { ...options, onWait, onDraft, onClockSkew });
    const { isAttached, ...rollout } = await abortable(leaving.signal, submit)
      .finally(() => ignoreSignal?.())
      .catch((error) => {
        if (isUnanswered(error))
          throw new CommandError(lostAgentText(error, this.options, mayHaveStarted));
        if (!(error instanceof TserfError) || error.code !== 'BUSY') throw error;
        throw new CommandError(`${error.message} (omit -no-queue to wait for it)`);
      });
    if (isAttached)
      this.#report(
        `This rollout is already running, coordinated by ${rollout.coordinator}. Following its progress; the options it was started with still apply.`,
      );
    return rollout;
  }

  #report(text: string): void {
    report(this.options.context, text);
  }
}

/** Whether a request has failed without a reply, so that the agent may still have acted on it. */
function isUnanswered(error: unknown): error is Error {
  if (!(error instanceof Error) || error.name !== 'RpcError') return false;
  return 'code' in error && (error.code === 'CLOSED' || error.code === 'TIMEOUT');
}

function lostAgentText(
  { message }: Error,
  { kind, resource }: SubmitterOptions,
  mayHaveStarted: boolean,
): string {
  const status = `tserf ${kind.command} status ${shellWord(ownerOf(kind, resource) ?? resource)}`;
  const outcome = mayHaveStarted
    ? `The change may have started, and may still take effect: see "${status}" on any agent`
    : 'The change was not started: repeat the command on any agent';
  return `the agent stopped responding (${message}). ${outcome}`;
}

function report({ io }: SignerContext, text: string): void {
  printLine(io.stderr, showText(text));
}

/** Identifies the user running the command, such as `ada@laptop`. */
function whoami(): string {
  const { SUDO_USER: user = userName() } = process.env;
  return `${user}@${hostname()}`;
}

function userName(): string {
  try {
    return userInfo().username;
  } catch {
    // In a container, the user may have no entry in /etc/passwd.
    return String(process.getuid?.());
  }
}

function targetsText(to: Patterns): string {
  const patterns = Object.entries(to).map((pair) => pair.join('='));
  return patterns.length === 0 ? 'all nodes' : `the nodes with ${patterns.join(' ')}`;
}

function waitText({ description, coordinator, cancel }: LeaseHolder): string {
  const text = `Waiting for ${description}, coordinated by ${coordinator}`;
  if (cancel === undefined) return text;
  return `${text}. To stop it now, run: tserf ${cancel.command} cancel ${shellWord(cancel.resource)}`;
}
