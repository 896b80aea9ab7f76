import { memberSelector } from '@tserf/agent/plugin';
import { commandLifetimeMs } from '@tserf/signing';
import type { SpecStore } from '../desired-state/spec-store.js';
import type { Verifier } from '../desired-state/verifier.js';
import type { RolloutHost } from '../host/host.js';
import type { SigningRule, SpecDraft } from '../protocol/requests.js';
import {
  readSpec,
  type Spec,
  splitReceipt,
  versionBefore,
  withoutBasis,
} from '../protocol/spec.js';
import type { RolloutRequest } from './rollout.js';

/** Turns an operator's commands into rollout requests. Its errors are meant for the operator. */
export class Admission {
  readonly #host: RolloutHost;
  readonly #store: SpecStore;
  readonly #verifier: Verifier;

  constructor(host: RolloutHost, store: SpecStore, verifier: Verifier) {
    this.#host = host;
    this.#store = store;
    this.#verifier = verifier;
  }

  /** Undefined if specs need no signature. */
  rule(resource: string): SigningRule | undefined {
    const signatures = this.#host.operators?.policy.signatures;
    return signatures && { signatures, action: this.#host.action(resource) };
  }

  /** Rolls back from the newest spec to its previous version. A second rollback changes nothing. */
  rollback({ resource, by, plan }: Pick<Spec, 'resource' | 'by' | 'plan'>): RolloutRequest {
    const newest = this.#newest(resource);
    const target = newest.isRollback ? newest : newest.before;
    if (target === undefined)
      throw new Error(`${resource} had no version before ${newest.version}`);
    const { version, content } = target;
    const fetchContent = async () => content;
    return { resource, by, plan, to: newest.to, version, isRollback: true, fetchContent };
  }

  /** A spec without content for each set of targets. */
  forget({ resource, by }: Pick<Spec, 'resource' | 'by'>): RolloutRequest[] {
    this.#newest(resource);
    const specs = this.#store.of(resource).filter(({ content }) => content !== undefined);
    return specs.map(({ to, plan, version }) => ({ resource, by, plan, to, version }));
  }

  /** `askOthers` resolves to the specs that other members have for this version, and is undefined if the signer has the content. */
  async draft(
    request: RolloutRequest,
    askOthers?: () => Promise<readonly string[]>,
  ): Promise<SpecDraft> {
    const { resource, to, version, isRollback } = request;
    const content = await request.fetchContent?.();
    const targets = this.#host.members().filter(await memberSelector(to));
    const desired = targets.flatMap((member) => this.#store.desiredFor(member, resource) ?? []);
    const before =
      content && !isRollback ? versionBefore({ version, content }, desired) : undefined;
    const originalIn = (texts: readonly string[] = []) =>
      this.#verifier.originalOf(
        resource,
        { version, content },
        texts.flatMap((text) => readSpec(text) ?? []),
      );
    const original =
      (await originalIn(this.#verifier.originals(resource, version))) ??
      (await originalIn(await askOthers?.()));
    const newest = this.#store.newest(resource);
    const basis = [original, isRollback ? newest : undefined];
    return {
      to,
      version,
      content,
      before,
      number: (newest?.number ?? 0) + 1,
      basis: basis.flatMap((spec) => (spec === undefined ? [] : withoutBasis(spec))),
    };
  }

  /** Each target checks the spec again. This check keeps a bad one from taking their leases. */
  async signed(text: string): Promise<RolloutRequest & { readonly signed: Spec }> {
    const given = readSpec(text);
    if (given === undefined) throw new Error('the command cannot be read');
    const { spec, receipt } = splitReceipt(given);
    const { refusal, signer = spec.by } = await this.#verifier.check(spec);
    if (refusal !== undefined) throw new Error(refusal);
    if (this.#host.clockMs() - spec.atMs > commandLifetimeMs)
      throw new Error(
        'the command has expired (is the clock of the agent or of the signer wrong?)',
      );
    return { ...spec, by: signer, signed: spec, receipt };
  }

  /** @throws {Error} If there is no spec, which usually means that the name is misspelled. */
  #newest(resource: string): Spec {
    const newest = this.#store.newest(resource);
    if (newest === undefined) throw new Error(`${resource} has no version yet`);
    return newest;
  }
}
