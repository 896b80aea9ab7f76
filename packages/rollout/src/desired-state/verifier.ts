import { readJson, reasonOf, type ServiceStop } from '@tserf/agent/experimental';
import {
  type AuditEntry,
  type Expected,
  featureRefusal,
  type SignerExpiry,
  type Verdict,
} from '@tserf/signing';
import type { RolloutHost } from '../host/host.js';
import { rejected } from '../protocol/authorize.js';
import {
  type Control,
  type ControlVerb,
  controlSchema,
  renewalSchema,
} from '../protocol/control.js';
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

/** A renewal that is valid now. `untilMs` is infinite if its signer never expires. */
interface ValidRenewal {
  readonly status: 'valid';
  readonly untilMs: number;
}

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

  /** Checks whether this node may accept a spec now. Does not write to the audit log. */
  async rejection(spec: Spec): Promise<Rejection | undefined> {
    const verdict = await this.#judge(spec);
    const expired = this.#ifExpired(verdict.signerExpiry);
    const isRenewed = expired !== undefined && (await this.renewalOf(spec)).status === 'valid';
    return rejectionOf(verdict) ?? (isRenewed ? undefined : expired);
  }

  /**
   * Checks each of a spec's signatures as of its own timestamp. That is enough only for a spec that
   * this node has already stored, because the owner of an expired key can backdate a new one.
   */
  async signatureRejection(spec: Spec): Promise<Rejection | undefined> {
    const verdict = await this.#verifyIfRequired(spec);
    return verdict.isTooEarly ? undefined : rejectionOf(verdict);
  }

  /**
   * Like `rejection`, for a spec that this node is to act on rather than only store. It must then
   * also understand the spec.
   */
  async actionRejection(spec: Spec): Promise<Rejection | undefined> {
    return (await this.rejection(spec)) ?? this.unsupported(spec);
  }

  /** Checks that this node understands everything that a spec requires, apart from its content. */
  unsupported(spec: Spec): Rejection | undefined {
    return this.#unsupported(spec.envelope.spec, spec);
  }

  /** Whether nodes will stop accepting a spec at some time, or already have. */
  async expires(spec: Spec): Promise<boolean> {
    if ((await this.#judge(spec)).signerExpiry === undefined) return false;
    const renewal = await this.renewalOf(spec);
    return renewal.status === 'rejected' || Number.isFinite(renewal.untilMs);
  }

  /** Checks the renewal in a spec's envelope. */
  async renewalOf(spec: Spec): Promise<ValidRenewal | Rejection> {
    const { renewal } = spec.envelope;
    const fields = renewal && readJson(renewalSchema, renewal.command);
    if (renewal === undefined || fields?.renews !== spec.id)
      return rejected('malformed', 'there is no renewal for this spec');
    const verdict = await this.#verdictOn(renewal, spec);
    const untilMs = verdict.signerExpiry?.atMs ?? Number.POSITIVE_INFINITY;
    const rejection =
      rejectionOf(verdict) ??
      this.#ifExpired(verdict.signerExpiry) ??
      this.#unsupported(renewal, fields);
    return rejection ?? { status: 'valid', untilMs };
  }

  /** Returns the operator's verified name, falling back to the name that the spec claims. */
  async signerOf(spec: Spec): Promise<string> {
    return (await this.#verify(spec)).signer ?? spec.by;
  }

  /** Says who has signed a stop, and when. */
  async describeStop(spec: Spec): Promise<ServiceStop> {
    return { by: await this.signerOf(spec), atMs: spec.atMs };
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
      return rejected('malformed', 'the command is malformed');
    const expected = { ...this.#subject(control), understood: control };
    const verdict = await this.#host.operators?.accept(signedText(signed), expected);
    return (
      rejectionOf(verdict) ??
      this.#unsupported(signed, control) ?? { ...control, by: verdict?.signer ?? control.by }
    );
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
  record(spec: Spec, result: AuditEntry['result'], reason?: string): Promise<void> {
    return this.#record(spec.resource, spec.envelope.spec, { result, reason });
  }

  recordRenewal(resource: string, renewal: Signed): Promise<void> {
    return this.#record(resource, renewal, { result: 'succeeded', reason: 'signed again' });
  }

  /**
   * Returns the first of these untrusted specs that is an original of this version, meaning that an
   * operator signed it while in possession of the content. That operator may since have expired.
   */
  originalOf(
    resource: string,
    version: Version,
    candidates: readonly (Signed | undefined)[],
  ): Promise<Signed | undefined> {
    return this.#firstSigned(resource, candidates, (spec) => !spec.isKept && isSame(spec, version));
  }

  async #record(resource: string, signed: Signed, outcome: Pick<AuditEntry, 'result' | 'reason'>) {
    try {
      const { signer, key } = await this.#verdictOn(signed, { resource });
      const entry = { ...this.#subject({ resource }), text: signedText(signed), signer, key };
      await this.#host.operators?.record({ ...entry, ...outcome });
    } catch (error) {
      this.#host.log.error(`${resource}: cannot write to the audit log: ${reasonOf(error)}`);
    }
  }

  async #judge(spec: Spec): Promise<Verdict> {
    if (spec.atMs > this.#host.clockMs() + unsignedLeadLimitMs)
      return { refusal: 'the spec is over a year in the future', isTooEarly: true };
    return this.#verifyIfRequired(spec);
  }

  async #verifyIfRequired(spec: Spec): Promise<Verdict> {
    return this.#host.operators?.policy.signatures === 'require' ? this.#verify(spec) : {};
  }

  #unsupported({ command }: Signed, understood: object): Rejection | undefined {
    const refusal = featureRefusal(this.#host.self.name, command, understood);
    return refusal === undefined ? undefined : rejected('unsupported', refusal);
  }

  #ifExpired(expiry: SignerExpiry | undefined): Rejection | undefined {
    const hasExpired = expiry !== undefined && this.#host.clockMs() >= expiry.atMs;
    return hasExpired ? rejected('unauthorized', expiry.message) : undefined;
  }

  async #verdictOn(signed: Signed, about: Pick<Spec, 'resource'>): Promise<Verdict> {
    return (await this.#host.operators?.verify(signedText(signed), this.#subject(about))) ?? {};
  }

  #subject({ resource }: Pick<Spec, 'resource'>) {
    return { action: this.#host.action(resource), resource };
  }

  #expected(spec: Spec): Expected {
    return { ...this.#subject(spec), understood: spec, check: () => this.#missingEvidence(spec) };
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
    if (
      spec.inheritsTargets &&
      !(await this.#firstSigned(resource, [envelope.undoes], isForSameNodes))
    )
      return 'no current operator has signed a version for these nodes: select them with -to';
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
      if (spec.isRestart || spec.isStop || !isWanted(spec)) continue;
      const { refusal, isTooEarly } = await this.#verdictOn(signed, spec);
      if (refusal === undefined || isTooEarly) return signed;
    }
    return undefined;
  }
}

function rejectionOf({ refusal, isTooEarly }: Verdict = {}): Rejection | undefined {
  if (refusal === undefined) return undefined;
  return rejected(isTooEarly ? 'clock-skew' : 'unauthorized', refusal);
}
