import {
  bool,
  CommandError,
  countNodes,
  type FlagTable,
  failureText,
  type JsonValue,
  printText,
  type Result,
  showText,
  showValue,
} from '@tserf/command';
import {
  NoReleaseError,
  restartFlags,
  restartPlan,
  rolloutResult,
  Submitter,
  watchRollout,
} from '@tserf/rollout/commands';
import type { NodeState, Progress } from '@tserf/rollout/protocol';
import { kind } from '../../protocol.js';
import { unsetVersion } from '../../secrets/names.js';
import type { Overview } from './overview.js';
import type { SecretWriter, Session } from './secret-writer.js';

// There is no -to flag, because all nodes of an app have the same secrets.
const { to: _to, ...paceFlags } = restartFlags;

/** The flags of `set` and `unset`. */
export const changeFlags = {
  'no-restart': bool('Only store the change. The next deploy or restart applies it.', false),
  ...paceFlags,
} satisfies FlagTable;

type ChangeSession = Session<typeof changeFlags>;

/** Sets a secret, or unsets it if there is no value. */
export interface Change {
  readonly writer: SecretWriter;
  readonly value?: { readonly bytes: Uint8Array; readonly keys: readonly string[] };
}

/** The outcome of a command, ignoring any nodes that were skipped. */
interface Outcome {
  readonly lines: readonly string[];
  readonly ok: boolean;
  readonly restart?: Result | undefined;
  /** Whether the previous values are the desired state again. */
  readonly isRestored?: boolean;
  /** Failures other than the restart itself. */
  readonly errors?: readonly string[];
}

/**
 * Finds the signing key for the restart up front, so that the command fails before changing
 * anything if the key lacks the required role.
 *
 * @returns Undefined if there will be no restart.
 */
export async function openRestart(
  { context, client, app }: ChangeSession,
  { isReleased }: Overview,
): Promise<Submitter | undefined> {
  if (context.flags['no-restart'] || !isReleased) return undefined;
  const options = { context, client, kind, resource: app, otherActions: [], checksRole: true };
  return Submitter.open(options).catch((error) => {
    const hint =
      'Restarting the app requires this role. To store the change without a restart, use -no-restart';
    throw new CommandError(`${failureText(error)}\n${hint}`);
  });
}

/**
 * Stores all changes on the nodes, and then restarts the app once. If either step fails, the
 * previous values are restored.
 */
export class Transaction {
  readonly #session: ChangeSession;
  readonly #before: Overview;
  readonly #restarter: Submitter | undefined;
  readonly #stored: Change[] = [];
  /** The live nodes that have not stored a change, with the reason. */
  readonly #leftOut = new Map<string, string>();

  constructor(session: ChangeSession, before: Overview, restarter: Submitter | undefined) {
    this.#session = session;
    this.#before = before;
    this.#restarter = restarter;
  }

  async run(changes: readonly Change[]): Promise<Result> {
    const { lines, ok, restart, isRestored = false, errors = [] } = await this.#apply(changes);
    const leftOut = [...this.#leftOut].map(([node, reason]) => ({ node, reason }));
    const isComplete = ok && leftOut.length === 0;
    const json: JsonValue = {
      ok: isComplete,
      app: this.#session.app,
      names: changes.map(({ writer }) => writer.name),
      left_out: leftOut,
      restart: restart?.json ?? null,
      restored: isRestored,
      error: errors.join('\n') || null,
    };
    const problems = leftOut.map(({ node, reason }) => showValue(`Not on ${node}: ${reason}`));
    const text = [...(isRestored ? [] : problems), ...lines].join('\n');
    return { text, json, note: restart?.note, exitCode: isComplete ? 0 : 1 };
  }

  async #apply(changes: readonly Change[]): Promise<Outcome> {
    const { app } = this.#session;
    let progress: Progress | undefined | 'none';
    try {
      for (const change of changes) await this.#store(change);
      progress = await this.#restart({});
    } catch (error) {
      if (this.#stored.length === 0) throw error;
      return this.#undo([showText(failureText(error))], undefined);
    }
    if (typeof progress === 'object' && progress.end?.result !== 'succeeded')
      return this.#undo([], progress);

    for (const { writer, value } of changes) if (value === undefined) await writer.forget();
    if (progress === undefined)
      return {
        ok: false,
        lines: [`The restart continues in the background: see "tserf deploy status ${app}"`],
      };
    if (progress === 'none') {
      const pending = `To apply the change, run "tserf deploy restart ${app}"`;
      const unreleased = `${app} has no release yet, so nothing was restarted`;
      const isPending = this.#before.isReleased && this.#restarter === undefined;
      return { ok: true, lines: [isPending ? pending : unreleased] };
    }
    const restart = rolloutResult(progress);
    return { ok: restart.exitCode === 0, lines: [restart.text ?? ''], restart };
  }

  async #store(change: Change): Promise<void> {
    const { writer, value } = change;
    const progress = await (value ? writer.set(value.bytes, value.keys) : writer.unset());
    this.#stored.push(change);
    for (const { name, state, reason = state } of progress.nodes)
      if (state !== 'done' && state !== 'unchanged') this.#leftOut.set(name, reason);
    const where = countNodes(namesIn(progress, 'done', 'unchanged').length);
    const { count, names } = progress.unknown;
    const offline = count === 0 ? '' : ` (offline, will catch up later: ${names.join(', ')})`;
    const line = `${writer.name} is ${value ? 'set' : 'unset'} on ${where}${offline}`;
    printText(this.#session.context, showValue(line));
  }

  /** Resolves to `none` if there is nothing to restart, or to undefined after Ctrl-C. */
  async #restart(to: Progress['spec']['to']): Promise<Progress | undefined | 'none'> {
    const { context, client, app } = this.#session;
    if (this.#restarter === undefined) return 'none';
    const pace = { plan: restartPlan(context.flags), waits: !context.flags['no-wait'] };
    try {
      const rollout = await this.#restarter.restart(to, pace);
      return await watchRollout(context, rollout, { client, kind, resource: app });
    } catch (error) {
      if (error instanceof NoReleaseError) return 'none';
      throw error;
    }
  }

  /**
   * Restores the previous values. Otherwise the next deploy, or a returning node, would start the
   * app with values that are known to break it.
   */
  async #undo(reasons: readonly string[], failed: Progress | undefined): Promise<Outcome> {
    const { app } = this.#session;
    const restart = failed && rolloutResult(failed);
    const lines = [...reasons, ...(restart?.text === undefined ? [] : [restart.text])];
    const failures: string[] = [];
    for (const { writer } of this.#stored) {
      try {
        lines.push(await this.#restore(writer));
      } catch (error) {
        const remedy = `Set or unset it again before ${app} restarts`;
        failures.push(showText(`Cannot restore ${writer.name}: ${failureText(error)}. ${remedy}`));
      }
    }
    const isRestored = failures.length === 0;
    const restarted = failed === undefined ? [] : namesIn(failed, 'done');
    if (isRestored && restarted.length > 0) lines.push(await this.#restartAgain(restarted));
    return {
      ok: false,
      lines: [...lines, ...failures],
      restart,
      isRestored,
      errors: [...reasons, ...failures],
    };
  }

  async #restore(writer: SecretWriter): Promise<string> {
    const { version = unsetVersion } =
      this.#before.secrets.find(({ name }) => name === writer.name) ?? {};
    if (version !== unsetVersion) {
      await writer.restore(version);
      return `${writer.name} was restored to its previous value`;
    }
    await writer.unset();
    await writer.forget();
    return `${writer.name} is unset again`;
  }

  /**
   * Restarts the app again on these nodes. A node whose restart failed reverts to its old values
   * automatically, but a node whose restart succeeded is still running with the new values.
   */
  async #restartAgain(nodes: readonly string[]): Promise<string> {
    const name = nodes.map((node) => node.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')).join('|');
    const progress = await this.#restart({ name }).catch(failureText);
    const names = showValue(nodes.join(', '));
    if (typeof progress === 'object' && progress.end?.result === 'succeeded')
      return `Restarted again with the previous values: ${names}`;
    return `These nodes may still be running with the new values: ${names} (see "tserf deploy status ${this.#session.app}")`;
  }
}

function namesIn({ nodes }: Progress, ...states: readonly NodeState[]): string[] {
  return nodes.filter(({ state }) => states.includes(state)).map(({ name }) => name);
}
