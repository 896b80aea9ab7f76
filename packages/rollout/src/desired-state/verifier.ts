import { memberMismatch, readJson, z } from '@tserf/agent/plugin';
import type { AuditEntry, Expected, Verdict } from '@tserf/signing';
import { type RolloutHost, tryToWrite } from '../host/host.js';
import type { WorkMessage } from '../protocol/messages.js';
import {
  basisOf,
  hasSameTargets,
  isSame,
  jsonOf,
  readSpec,
  type Spec,
  splitReceipt,
  type Version,
  withoutBasis,
} from '../protocol/spec.js';

/** Maximum number of specs that are remembered for a resource. The newest are kept. */
const seenLimit = 100;

/** An answer has room for this many specs. */
const originalsLimit = 10;

const seenSchema = z.object({
  number: z.number(),
  text: z.string(),
  /** The rollout in which this node has accepted the spec. */
  rollout: z.string().optional(),
  end: z.enum(['succeeded', 'failed']).optional(),
});

type Seen = z.output<typeof seenSchema>;

/**
 * Checks the signature of each spec before this node stores it or does a step for it. Coordinators and other members are not trusted.
 * Without `host.operators`, everything passes.
 */
export class Verifier {
  readonly #host: RolloutHost;
  /** By resource. */
  readonly #seen = new Map<string, readonly Seen[]>();

  constructor(host: RolloutHost) {
    this.#host = host;
  }

  /** Checks a spec of any age. With `signatures: log`, there is no refusal. */
  async verify(spec: Spec): Promise<Verdict> {
    const verdict = await this.#verify(spec);
    return verdict.refusal !== undefined && !this.#isRequired ? {} : verdict;
  }

  /** The same as `verify`, and writes a refusal into the audit log. */
  async check(spec: Spec): Promise<Verdict> {
    const verdict = await this.verify(spec);
    if (verdict.refusal !== undefined) await this.record(spec, 'refused', verdict.refusal);
    return verdict;
  }

  /** Whether this node stores a spec that has succeeded, as another member says. A failure has no proof, so a success overrides it. */
  async acceptsSuccess(spec: Spec): Promise<boolean> {
    if ((await this.#successRefusal(spec)) !== undefined) return false;
    await this.#note(spec, { end: 'succeeded' });
    return true;
  }

  /** Why this node refuses a message with this spec; undefined if it accepts it. `desired` is the newest spec that has succeeded. */
  async refusal(message: WorkMessage, spec: Spec, desired?: Spec): Promise<string | undefined> {
    const { operators } = this.#host;
    const { rollout, isReconcile, step } = message;
    if (spec.resource !== message.resource) return 'the command is for something else';
    if (isReconcile && step === 'undo') return 'a reconciliation cannot roll back';
    if (operators === undefined) return undefined;
    if (isReconcile) return this.#reconcileRefusal(message, spec, desired);
    const seen = this.#find(spec);
    if (seen?.rollout !== rollout || seen.end === 'succeeded') {
      const { refusal } = await operators.accept(spec.text, this.#expected(spec));
      if (refusal === undefined) await this.#note(spec, { rollout });
      return refusal;
    }
    // Rolling back belongs to the spec, even if its key has been revoked since it began.
    if (seen.text === spec.text && (step === undefined || step === 'undo')) return undefined;
    if (seen.end === 'failed') return 'the command has failed before';
    // Otherwise a coordinator that finishes neither of two rollouts could switch between them forever.
    if (this.#seenOf(spec.resource).some(({ number, end }) => number > spec.number && !end))
      return 'a newer rollout has started here';
    return (await this.check(spec)).refusal;
  }

  async #successRefusal(spec: Spec): Promise<string | undefined> {
    const { refusal } = await this.check(spec);
    if (refusal !== undefined) return refusal;
    if (spec.receiptSha256 === undefined || splitReceipt(spec).receipt !== undefined)
      return undefined;
    const reason = 'the command has not succeeded';
    await this.record(spec, 'refused', reason);
    return reason;
  }

  /** The spec of a reconciliation has expired long ago. It counts only as long as it is the desired one. */
  async #reconcileRefusal({ rollout, step }: WorkMessage, spec: Spec, desired?: Spec) {
    const refusal = await this.#successRefusal(spec);
    if (refusal !== undefined) return refusal;
    const mismatch = (await memberMismatch(spec.to))(this.#host.self);
    if (mismatch !== undefined) return `the command is not for this node: ${mismatch}`;
    if (desired === undefined) return 'the command is too old';
    if (jsonOf(desired) !== jsonOf(spec)) return `a newer spec requires ${desired.version} here`;
    if (step === undefined || this.#find(spec)?.rollout !== undefined) return undefined;
    await this.#note(spec, { rollout, end: 'succeeded' });
    const { refusal: lack } = await this.#verify(spec);
    await this.record(spec, lack === undefined ? 'accepted' : 'tolerated', lack ?? 'reconcile');
    return undefined;
  }

  /** A rollout has failed. This node does no further step for it, except rolling back. */
  async close(resource: string, rollout?: string): Promise<void> {
    const seen = this.#seenOf(resource).find((each) => each.rollout === rollout && !each.end);
    const spec = readSpec(seen?.text);
    if (spec !== undefined && rollout !== undefined) await this.#note(spec, { end: 'failed' });
  }

  /** Writes into the audit log. */
  async record(spec: Spec, result: AuditEntry['result'], reason?: string): Promise<void> {
    const { signer, key } = await this.#verify(spec);
    const { text } = spec;
    await this.#host.operators?.record({
      ...this.#subject(spec),
      text,
      signer,
      key,
      result,
      reason,
    });
  }

  /** The specs for a version of which this node knows, and whose signers had its content. */
  originals(resource: string, version: string): string[] {
    return this.#seenOf(resource)
      .flatMap(({ text }) => readSpec(text) ?? [])
      .flatMap((spec) => (spec.isKept ? basisOf(spec) : spec))
      .filter((spec) => spec.version === version && !spec.isKept)
      .map(withoutBasis)
      .slice(-originalsLimit);
  }

  /** The first of these untrusted specs in which an operator who had the content has signed this version. */
  originalOf(
    resource: string,
    version: Version,
    specs: readonly Spec[],
  ): Promise<Spec | undefined> {
    return this.#firstSigned(
      resource,
      specs.filter((each) => !each.isKept && isSame(each, version)),
    );
  }

  get #isRequired(): boolean {
    return this.#host.operators?.policy.signatures === 'require';
  }

  #subject({ resource }: Pick<Spec, 'resource'>) {
    return { action: this.#host.action(resource), resource };
  }

  #expected(spec: Spec): Expected {
    return { ...this.#subject(spec), check: () => this.#problem(spec) };
  }

  async #verify(spec: Spec): Promise<Verdict> {
    return (await this.#host.operators?.verify(spec.text, this.#expected(spec))) ?? {};
  }

  async #problem(spec: Spec): Promise<string | undefined> {
    const { resource, version } = spec;
    // So a spec can never outrank one that is signed later.
    if (spec.number !== spec.atMs) return 'the number of the spec differs from its timestamp';
    // What the signer had to take from the coordinator must have been signed before.
    const basis = basisOf(spec);
    if (spec.isKept && !(await this.originalOf(resource, spec, basis)))
      return `no present operator has signed the content of ${version}: send it again`;
    const undone = basis.filter((each) => hasSameTargets(each, spec));
    if (spec.isRollback && !(await this.#firstSigned(resource, undone)))
      return `no current operator has signed this version for these nodes: roll out ${version} explicitly`;
    return undefined;
  }

  async #firstSigned(resource: string, specs: readonly Spec[]): Promise<Spec | undefined> {
    for (const spec of specs) {
      const verdict = await this.#host.operators?.verify(spec.text, this.#subject({ resource }));
      if (verdict?.refusal === undefined) return spec;
    }
    return undefined;
  }

  #seenOf(resource: string): readonly Seen[] {
    const saved = () =>
      readJson(z.array(seenSchema), this.#host.saved.get(`seen ${resource}`) ?? '[]');
    return this.#seen.get(resource) ?? saved() ?? [];
  }

  /** Not by the ID: a signer could use one twice, to keep the second spec out of the audit log. */
  #find(spec: Spec): Seen | undefined {
    const json = jsonOf(spec);
    return this.#seenOf(spec.resource).find((each) => jsonOf(each) === json);
  }

  async #note(spec: Spec, update: Pick<Seen, 'rollout' | 'end'>): Promise<void> {
    if (this.#host.operators === undefined) return;
    const { resource, number, text } = spec;
    const others = this.#seenOf(resource).filter((each) => jsonOf(each) !== jsonOf(spec));
    const all = [...others, { ...this.#find(spec), number, text, ...update }];
    const seen = all.sort((one, other) => one.number - other.number).slice(-seenLimit);
    this.#seen.set(resource, seen);
    await tryToWrite(this.#host, `seen ${resource}`, JSON.stringify(seen));
  }
}
