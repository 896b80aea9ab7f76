import { readJson, reasonOf, type ServiceStop, unsupportedText } from '@tserf/agent/experimental';
import { printable } from '@tserf/agent/plugin';
import {
  type AuditEntry,
  type Expected,
  featureRefusal,
  requireLasting,
  type Verdict,
} from '@tserf/signing';
import type { RolloutHost } from '../host/host.js';
import { rejected } from '../protocol/authorize.js';
import { type Control, type ControlVerb, controlSchema } from '../protocol/control.js';
import { type Signed, signedText } from '../protocol/envelope.js';
import type { Rejection } from '../protocol/messages.js';
import { readVersionSpec, understoodFields } from '../protocol/read-spec.js';
import {
  type DryRunSpec,
  hasSameTargets,
  hasVersion,
  isKept,
  isSame,
  type Spec,
  type Version,
  type VersionSpec,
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
   * Checks whether this node trusts a spec now. The code is `clock-skew` only if nothing but its date
   * is wrong. Does not write to the audit log.
   */
  async rejection(spec: Spec | DryRunSpec): Promise<Rejection | undefined> {
    const isRequired = this.#host.operators?.policy.signatures === 'require';
    const rejection = isRequired ? rejectionOf(await this.#verify(spec)) : undefined;
    if (rejection !== undefined || spec.atMs <= this.#host.clockMs() + unsignedLeadLimitMs)
      return rejection;
    return rejected('clock-skew', 'the spec is over a year in the future');
  }

  /**
   * Like `rejection`, for a spec that this node is to act on rather than only store. It must then
   * also understand the spec.
   */
  async actionRejection(spec: Spec | DryRunSpec): Promise<Rejection | undefined> {
    return (await this.rejection(spec)) ?? this.unsupported(spec);
  }

  /** Checks that this node understands everything that a spec requires, apart from its content. */
  unsupported(spec: Spec | DryRunSpec): Rejection | undefined {
    if (spec.type !== 'unknown')
      return this.#unsupported(spec.envelope.spec, understoodFields(spec));
    const action = `the action '${printable(spec.signedType)}'`;
    return rejected('unsupported', unsupportedText(this.#host.self.name, action));
  }

  /** Returns the operator's verified name, falling back to the name that the spec claims. */
  async signerOf(spec: Spec | DryRunSpec): Promise<string> {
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
  async accept(spec: Spec | DryRunSpec): Promise<Rejection | undefined> {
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
  async record(
    { resource, envelope }: Spec | DryRunSpec,
    result: AuditEntry['result'],
    reason?: string,
  ) {
    try {
      const { signer, key } = await this.#verdictOn(envelope.spec, { resource });
      const entry = {
        ...this.#subject({ resource }),
        text: signedText(envelope.spec),
        signer,
        key,
      };
      await this.#host.operators?.record({ ...entry, result, reason });
    } catch (error) {
      this.#host.log.error(`${resource}: cannot write to the audit log: ${reasonOf(error)}`);
    }
  }

  /**
   * Returns the first of these untrusted specs that is an original of this version, meaning that an
   * operator signed it while in possession of the content.
   */
  originalOf(
    resource: string,
    version: Version,
    candidates: readonly (Signed | undefined)[],
  ): Promise<Signed | undefined> {
    return this.#firstSigned(
      resource,
      candidates,
      (spec) => !isKept(spec) && isSame(spec, version),
    );
  }

  #unsupported({ command }: Signed, understood: object): Rejection | undefined {
    const refusal = featureRefusal(this.#host.self.name, command, understood);
    return refusal === undefined ? undefined : rejected('unsupported', refusal);
  }

  async #verdictOn(signed: Signed, about: Pick<Spec, 'resource'>): Promise<Verdict> {
    return (await this.#host.operators?.verify(signedText(signed), this.#subject(about))) ?? {};
  }

  #subject({ resource }: Pick<Spec, 'resource'>) {
    return { action: this.#host.action(resource), resource };
  }

  #expected(spec: Spec | DryRunSpec): Expected {
    return {
      ...this.#subject(spec),
      understood: understoodFields(spec),
      check: () => this.#missingEvidence(spec),
    };
  }

  async #verify(spec: Spec | DryRunSpec): Promise<Verdict> {
    const text = signedText(spec.envelope.spec);
    const verdict = (await this.#host.operators?.verify(text, this.#expected(spec))) ?? {};
    if (spec.type !== 'restart') return requireLasting(verdict);
    // The signer chooses the date, so only this node's clock can tell whether the key has expired.
    const { signerExpiry } = verdict;
    if (signerExpiry === undefined || this.#host.clockMs() < signerExpiry.atMs) return verdict;
    return { ...verdict, refusal: signerExpiry.message, isTooEarly: false };
  }

  /**
   * Returns an error message if the spec lacks required evidence. Any field that the signer had to
   * take from an agent must be backed by an earlier signature.
   */
  async #missingEvidence(spec: Spec | DryRunSpec): Promise<string | undefined> {
    if (!hasVersion(spec)) return undefined;
    const { resource, version, envelope } = spec;
    if (isKept(spec) && !(await this.originalOf(resource, spec, [envelope.original])))
      return `no current operator has signed the content of ${version}: upload it again`;
    const isForSameNodes = (undone: Spec) => hasSameTargets(undone, spec);
    if (
      spec.type === 'rollback' &&
      spec.inheritsTargets &&
      !(await this.#firstSigned(resource, [envelope.undoes], isForSameNodes))
    )
      return 'no current operator has signed a version for these nodes: select them with -to';
    return undefined;
  }

  async #firstSigned(
    resource: string,
    candidates: readonly (Signed | undefined)[],
    isWanted: (spec: VersionSpec) => boolean,
  ): Promise<Signed | undefined> {
    for (const signed of candidates) {
      const spec = signed && readVersionSpec({ spec: signed });
      if (signed === undefined || spec?.resource !== resource) continue;
      if (!isWanted(spec)) continue;
      const { refusal, isTooEarly } = requireLasting(await this.#verdictOn(signed, spec));
      if (refusal === undefined || isTooEarly) return signed;
    }
    return undefined;
  }
}

function rejectionOf({ refusal, isTooEarly }: Verdict = {}): Rejection | undefined {
  if (refusal === undefined) return undefined;
  return rejected(isTooEarly ? 'clock-skew' : 'unauthorized', refusal);
}
