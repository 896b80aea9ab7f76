import { createHash } from 'node:crypto';
import { hostname, userInfo } from 'node:os';
import type { LeaseHolder } from '@tserf/agent/plugin';
import {
  CommandError,
  type Patterns,
  printLine,
  type RpcClient,
  type SignerContext,
  showText,
} from '@tserf/command';
import { findSigner, NoKeyError } from '@tserf/command/signing';
import { BusyError, Operator, OperatorError, type OperatorOptions } from '../client/operator.js';
import { requestsOf } from '../client/requests.js';
import type { ControlVerb } from '../protocol/control.js';
import type { Content, RolloutKind } from '../protocol/kind.js';
import type { Change, Draft, EngineRequests, StageRequest } from '../protocol/requests.js';
import type { Plan, Spec } from '../protocol/spec.js';
import type { RolloutRef } from '../protocol/status.js';
import type { Update } from './definition.js';
import { upload } from './upload.js';

interface SubmitterOptions {
  readonly context: SignerContext;
  readonly client: RpcClient;
  readonly kind: RolloutKind;
  readonly otherActions: readonly string[];
  readonly resource: string;
}

interface Signer {
  readonly action: string;
  readonly sign: NonNullable<OperatorOptions['sign']>;
}

/** How a change is rolled out. */
export interface Pace {
  readonly plan: Plan;
  /** Whether to queue behind other rollouts. */
  readonly waits: boolean;
}

/** The engine's requests, sent to the agent that a client is connected to. */
export function requestsVia(client: RpcClient, { protocol }: RolloutKind): EngineRequests {
  return requestsOf(protocol, (request, input) => client.call(request, input));
}

/** Submits the changes of one resource from a terminal: it finds the user's key, sends files, and says what it is waiting for. */
export class Submitter {
  /** Undefined if commands are not signed. */
  readonly signedAction: string | undefined;
  readonly #options: SubmitterOptions;
  readonly #operator: Operator;

  /** Finds the signing key first, because preparing an update may take long. */
  static async open(options: SubmitterOptions): Promise<Submitter> {
    const { context, client, kind, otherActions, resource } = options;
    const rule = await client.call(kind.protocol.requests.signing, { resource });
    if (rule === null) return new Submitter(options, undefined);
    const action = otherActions.includes(rule.action) ? rule.action : kind.action;
    try {
      const sign = await findSigner(context, client, { action, resource });
      return new Submitter(options, { action, sign: (fields) => sign({ action, ...fields }) });
    } catch (error) {
      if (!(error instanceof NoKeyError) || rule.signatures !== 'log') throw error;
      tell(context, `Warning: with 'signatures: require', this would fail: ${error.message}`);
      return new Submitter(options, undefined);
    }
  }

  private constructor(options: SubmitterOptions, signer: Signer | undefined) {
    const requests = requestsVia(options.client, options.kind);
    this.signedAction = signer?.action;
    this.#options = options;
    this.#operator = new Operator({ requests, by: whoami(), sign: signer?.sign });
  }

  /** Sends the content of a version, and starts its rollout. */
  async update(
    update: Update,
    { version, to }: Pick<Spec, 'version' | 'to'>,
    pace: Pace,
  ): Promise<RolloutRef> {
    const { client, kind, resource } = this.#options;
    const { content, params } = update;
    const { file, bytes, sha256 } = await this.#attach(update);
    const request = { resource, version, content, file, sha256, params };
    const offered = await client.call(kind.protocol.requests.stage, request, { bytes });
    const known = this.signedAction === undefined ? offered : knownContent(update, offered, sha256);
    const isKept = known === undefined;
    return this.#submit(
      { type: 'update', resource, version, to, content: known ?? offered, isKept },
      pace,
    );
  }

  /** Starts a rollback. With a `version`, only to that one. */
  rollback(version: string | undefined, pace: Pace): Promise<RolloutRef> {
    return this.#submit({ type: 'rollback', resource: this.#options.resource, version }, pace);
  }

  control(verb: ControlVerb, rollout: RolloutRef): ReturnType<Operator['control']> {
    return this.#operator.control(verb, this.#options.resource, rollout).catch(asCommandError);
  }

  /** Stops managing the resource. */
  forget(): Promise<void> {
    const onClockSkew = (problem: string) => this.#tell(`Waiting, because ${problem}`);
    return this.#operator.forget(this.#options.resource, { onClockSkew }).catch(asCommandError);
  }

  async #submit(change: Change, { plan, waits }: Pace): Promise<RolloutRef> {
    let waitedFor: string | undefined;
    const onWait = ({ description, coordinator }: LeaseHolder) => {
      if (description !== waitedFor)
        this.#tell(`Waiting for ${description}, coordinated by ${coordinator}`);
      waitedFor = description;
    };
    const onDraft = ({ version, to }: Draft) => {
      if (change.type === 'rollback') this.#tell(`Back to ${version} on ${targetsText(to)}`);
    };
    const onClockSkew = (problem: string) => this.#tell(`Waiting, because ${problem}`);
    const { isAttached, ...rollout } = await this.#operator
      .submit(change, plan, { waits, onWait, onDraft, onClockSkew })
      .catch(asCommandError);
    if (isAttached)
      this.#tell(
        `This rollout is already running, coordinated by ${rollout.coordinator}. Following it; its original options apply.`,
      );
    return rollout;
  }

  async #attach({ file, sha256 }: Update): Promise<Attachment> {
    if (file === undefined) return { sha256 };
    // The agent hashes the file too, but a signer must not rely on that.
    const hash = this.signedAction && sha256 === undefined ? createHash('sha256') : undefined;
    if (file instanceof Uint8Array) {
      const digest = sha256 ?? hash?.update(file).digest('hex');
      return { file: { type: 'inline' }, bytes: file, sha256: digest };
    }
    const id = await upload(this.#options.client, this.#options.kind, file.path, hash);
    return { file: { type: 'upload', id }, sha256: sha256 ?? hash?.digest('hex') };
  }

  #tell(text: string): void {
    tell(this.#options.context, text);
  }
}

interface Attachment extends Pick<StageRequest, 'file' | 'sha256'> {
  readonly bytes?: Uint8Array;
}

/** The content as the user knows it, because the agent's offer is not trusted. Undefined if the user does not know it. */
function knownContent(
  { content = {}, file, signedContent }: Update,
  offered: Content,
  sha256: string | undefined,
): Content | undefined {
  if (signedContent !== undefined) return signedContent(offered, sha256);
  return file === undefined
    ? content
    : { ...content, file: { ...(offered['file'] as object), sha256 } };
}

function asCommandError(error: unknown): never {
  if (error instanceof BusyError)
    throw new CommandError(`${error.message} (without -no-wait, this command waits)`);
  throw error instanceof OperatorError ? new CommandError(error.message) : error;
}

function tell({ io }: SignerContext, text: string): void {
  printLine(io.stderr, showText(text));
}

/** The person who runs the command, such as `ada@laptop`. */
function whoami(): string {
  const { SUDO_USER: user = userInfo().username } = process.env;
  return `${user}@${hostname()}`;
}

function targetsText(to: Patterns): string {
  const patterns = Object.entries(to).map((pair) => pair.join('='));
  return patterns.length === 0 ? 'all nodes' : `the nodes with ${patterns.join(' ')}`;
}
