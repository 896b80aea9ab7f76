import { readJson, reasonOf } from '@tserf/agent/plugin';
import type { AuditEntry, Expected, SignerExpiry, Verdict } from '@tserf/signing';
import type { RolloutHost } from '../host/host.js';
import { type Control, type ControlVerb, controlSchema } from '../protocol/control.js';
import { clipReason } from '../protocol/limits.js';
import type { Rejection } from '../protocol/messages.js';
import {
  hasSameTargets,
  isSame,
  readSpec,
  type Signed,
  type Spec,
  signedText,
  type Version,
} from '../protocol/spec.js';

/**
 * How far in the future an unsigned spec may be dated. Nothing else bounds its timestamp, and a
 * spec in the far future could never be replaced.
 */
const unsignedLeadLimitMs = 365 * 86_400_000;

/**
 * Checks operators' signatures. Coordinators and other members are not trusted. Without
 * `host.operators`, or with `signatures: log`, everything passes. See
 * docs/internals/protocol/rollouts.md, "Specs".
 */
export class Verifier {
  readonly #host: RolloutHost;

  constructor(host: RolloutHost) {
    this.#host = host;
  }

  /**
   * Checks a spec's signatures regardless of its age, validating each signature as of its own
   * timestamp. Does not write to the audit log. See also `expiring`.
   */
  async rejection(spec: Spec): Promise<Rejection | undefined> {
    if (spec.atMs > this.#host.clockMs() + unsignedLeadLimitMs)
      return rejectionOf({ refusal: 'the spec is over a year in the future', isTooEarly: true });
    const isRequired = this.#host.operators?.policy.signatures === 'require';
    return isRequired ? rejectionOf(await this.#verify(spec)) : undefined;
  }

  /**
   * Returns the signer's expiry time for a verified spec and for each piece of evidence that it
   * requires. Signers that never expire are omitted.
   */
  async expiring(spec: Spec): Promise<{ readonly signed: Spec; readonly expiry: SignerExpiry }[]> {
    const { operators } = this.#host;
    if (operators?.policy.signatures !== 'require') return [];
    const { original, undoes } = spec.envelope;
    const evidence = [spec.isKept && original, spec.isRollback && undoes].flatMap(
      (each) => (each && readSpec({ spec: each })) || [],
    );
    const found = [];
    for (const signed of [spec, ...evidence]) {
      const verdict = await operators.verify(
        signedText(signed.envelope.spec),
        this.#subject(signed),
      );
      if (verdict.signerExpiry !== undefined) found.push({ signed, expiry: verdict.signerExpiry });
    }
    return found;
  }

  /** Returns the operator's verified name, falling back to the name that the spec claims. */
  async signerOf(spec: Spec): Promise<string> {
    return (await this.#verify(spec)).signer ?? spec.by;
  }

  /**
   * Consumes the signature of a spec that is starting on this node. The signature must be fresh,
   * unused and addressed to this node. Writes to the audit log.
   */
  async accept(spec: Spec): Promise<Rejection | undefined> {
    const text = signedText(spec.envelope.spec);
    return rejectionOf(await this.#host.operators?.accept(text, this.#expected(spec)));
  }

  /**
   * Like `accept`, for `promote`, `cancel` and `unlock`. In the result, `by` is the verified signer
   * if there is one.
   */
  async acceptControl(verb: ControlVerb, signed: Signed): Promise<Control | Rejection> {
    const control = readJson(controlSchema, signed.command);
    if (control?.verb !== verb || signed.command.includes('\n'))
      return { status: 'rejected', code: 'malformed', message: 'the command is malformed' };
    const verdict = await this.#host.operators?.accept(signedText(signed), this.#subject(control));
    return rejectionOf(verdict) ?? { ...control, by: verdict?.signer ?? control.by };
  }

  /** Records in the audit log that this node is about to reconcile to a committed spec. */
  async recordReconciliation(spec: Spec): Promise<void> {
    const { refusal } = await this.#verify(spec);
    await this.record(spec, refusal ? 'tolerated' : 'accepted', refusal ?? 'reconcile');
  }

  /**
   * Writes to the audit log. Errors are logged rather than thrown, because the event being recorded
   * has already happened.
   */
  async record(spec: Spec, result: AuditEntry['result'], reason?: string): Promise<void> {
    try {
      const { signer, key } = await this.#verify(spec);
      const text = signedText(spec.envelope.spec);
      const entry = { ...this.#subject(spec), text, signer, key, result, reason };
      await this.#host.operators?.record(entry);
    } catch (error) {
      this.#host.log.error(`${spec.resource}: cannot write to the audit log: ${reasonOf(error)}`);
    }
  }

  /**
   * Returns the first of these untrusted specs that is an original of this version, meaning that a
   * current operator signed it while in possession of the content.
   */
  originalOf(
    resource: string,
    version: Version,
    candidates: readonly (Signed | undefined)[],
  ): Promise<Signed | undefined> {
    return this.#firstSigned(resource, candidates, (spec) => !spec.isKept && isSame(spec, version));
  }

  #subject({ resource }: Pick<Spec, 'resource'>) {
    return { action: this.#host.action(resource), resource };
  }

  #expected(spec: Spec): Expected {
    return { ...this.#subject(spec), check: () => this.#missingEvidence(spec) };
  }

  async #verify(spec: Spec): Promise<Verdict> {
    const text = signedText(spec.envelope.spec);
    return (await this.#host.operators?.verify(text, this.#expected(spec))) ?? {};
  }

  /**
   * Returns an error message if the spec lacks required evidence. Any field that the signer had to
   * take from an agent must be backed by an earlier signature.
   */
  async #missingEvidence(spec: Spec): Promise<string | undefined> {
    const { resource, version, envelope } = spec;
    if (spec.isKept && !(await this.originalOf(resource, spec, [envelope.original])))
      return `no current operator has signed the content of ${version}: upload it again`;
    const isForSameNodes = (undone: Spec) => hasSameTargets(undone, spec);
    if (spec.isRollback && !(await this.#firstSigned(resource, [envelope.undoes], isForSameNodes)))
      return `no current operator has signed this version for these nodes: roll out ${version} explicitly`;
    return undefined;
  }

  async #firstSigned(
    resource: string,
    candidates: readonly (Signed | undefined)[],
    isWanted: (spec: Spec) => boolean,
  ): Promise<Signed | undefined> {
    for (const signed of candidates) {
      const spec = signed && readSpec({ spec: signed });
      if (signed === undefined || spec?.resource !== resource) continue;
      if (spec.isRestart || !isWanted(spec)) continue;
      const verdict = await this.#host.operators?.verify(signedText(signed), this.#subject(spec));
      if (verdict?.refusal === undefined) return signed;
    }
    return undefined;
  }
}

function rejectionOf({ refusal, isTooEarly }: Verdict = {}): Rejection | undefined {
  if (refusal === undefined) return undefined;
  const code = isTooEarly ? 'clock-skew' : 'unauthorized';
  return { status: 'rejected', code, message: clipReason(refusal) };
}
