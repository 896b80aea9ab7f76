import { isDeepStrictEqual } from 'node:util';
import type { SerfMember } from '@tserf/core';
import { errorText, formatGoDuration, memberMismatch } from '@tserf/core/internal';
import { featureRefusal } from '../commands/features.js';
import {
  commandLifetimeMs,
  type SignedCommand,
  type Subject,
  splitSignedText,
} from '../commands/signed-command.js';
import { parseTrust, readTrustFiles, type TrustFiles } from '../trust/trust-files.js';
import { type Trust, type Verdict, verifyCommand } from '../trust/verify-command.js';
import type { AuditEntry } from './audit.js';

/** A node's settings for signed commands. */
export interface SigningPolicy {
  /** The trust domain that commands must be signed for. */
  readonly trustDomain: string;
  /** With `log`, commands without a valid signature are still executed. */
  readonly signatures: 'require' | 'log';
  /** The absolute paths of the trust files. */
  readonly files: TrustFiles;
}

/** The caller's expectations, which the signed command must match. */
export interface Expected extends Subject {
  /**
   * Checks the additional fields of a command with a valid signature. Returns a reason to refuse
   * it, if any.
   */
  check?(command: SignedCommand): string | undefined | Promise<string | undefined>;
  /**
   * Additional resources that the command affects. The signer also needs the role for each of them.
   */
  readonly alsoFor?: readonly string[];
  /**
   * The command's own fields, as the caller has parsed them. `accept` refuses a command that
   * requires any other field or value, even with `signatures: log`. Default: none.
   */
  readonly understood?: object | undefined;
  /** Requires a valid signature even with `signatures: log`. */
  readonly isStrict?: boolean;
}

/** What {@link Operators} needs from its node: the policy, a replay log and an audit log. */
export interface OperatorsHost {
  policy(): SigningPolicy;
  self(): Pick<SerfMember, 'name' | 'tags'>;
  readonly used: { add(atMs: number, json: string, signer: string): Promise<string | undefined> };
  readonly audit: { write(entry: AuditEntry): Promise<void> };
  /** Returns milliseconds since the epoch. Defaults to the system clock. */
  clockMs?(): number;
  /** Returns who may sign what. Defaults to the contents of the policy's files. */
  trust?(): Promise<Trust>;
}

/**
 * How long the trust files are cached. It is short, so that changes take effect without a reload.
 */
const trustCacheMs = 200;

/**
 * Decides which signed commands a node executes. Command text is untrusted, and invalid text never
 * causes a method to reject.
 */
export class Operators {
  readonly #host: OperatorsHost;
  #last: { atMs: number; files: TrustFiles; trust: Promise<Trust> } | undefined;

  constructor(host: OperatorsHost) {
    this.#host = host;
  }

  get policy(): SigningPolicy {
    return this.#host.policy();
  }

  /**
   * Checks a command's signature, role and trust domain, regardless of its age or target nodes. The
   * command passes even if its signer's key has expired since it was signed. Does not write to the
   * audit log.
   */
  async verify(text: string, expected: Expected): Promise<Verdict> {
    const trust = await (this.#host.trust?.() ?? this.#readTrust()).catch(errorText);
    if (typeof trust === 'string') return { refusal: trust };
    const verdict = verifyCommand(text, trust, expected.alsoFor);
    const { command, refusal } = verdict;
    if (command === undefined || refusal !== undefined) return verdict;
    const mismatch = await this.#mismatch(command, expected).catch(errorText);
    const aheadMs = command.atMs - this.#clockMs();
    if (mismatch === undefined && aheadMs > commandLifetimeMs) {
      const refusal = `the command is dated ${timeText(aheadMs)} in the future${clockHint}`;
      return { ...verdict, refusal, isTooEarly: true };
    }
    return { ...verdict, refusal: mismatch };
  }

  /**
   * Decides whether this node may start executing a command now, and records the decision in the
   * audit log. In addition to the checks of `verify`, the command must target this node and must
   * not be a replay, and neither it nor its signer may have expired. Afterward, call `record` with
   * the result.
   */
  async accept(text: string, expected: Expected): Promise<Verdict> {
    let verdict = await this.verify(text, expected);
    const isTolerated = this.policy.signatures === 'log' && !expected.isStrict;
    const lacking = featureRefusal(this.#host.self().name, text, expected.understood ?? {});
    if (lacking !== undefined && (isTolerated || verdict.refusal === undefined)) {
      await this.record({ ...expected, ...verdict, text, result: 'refused', reason: lacking });
      return { ...verdict, refusal: lacking };
    }
    const { command, signer = '', signerExpiry } = verdict;
    if (command !== undefined && verdict.refusal === undefined) {
      // Check the key's expiry against this node's clock, because the signer chooses the command's
      // timestamp and could backdate it.
      const hasExpired = signerExpiry !== undefined && this.#clockMs() >= signerExpiry.atMs;
      const refusal = hasExpired
        ? signerExpiry.message
        : await this.#use(command, text, signer).catch(errorText);
      verdict = { ...verdict, refusal };
    }
    const reason = verdict.refusal;
    const result = reason === undefined ? 'accepted' : isTolerated ? 'tolerated' : 'refused';
    await this.record({ ...expected, ...verdict, text, result, reason });
    return isTolerated && reason !== undefined ? {} : verdict;
  }

  /** Writes an entry to the audit log. */
  record(entry: AuditEntry): Promise<void> {
    return this.#host.audit.write(entry);
  }

  async #mismatch(command: SignedCommand, expected: Expected): Promise<string | undefined> {
    const { trustDomain } = this.policy;
    if (command.trustDomain !== trustDomain)
      return `the command is for the trust domain '${command.trustDomain}', but this node is in '${trustDomain}'`;
    if (command.action !== expected.action || command.resource !== expected.resource)
      return 'the command is for a different action or resource';
    return expected.check?.(command);
  }

  async #use(command: SignedCommand, text: string, signer: string): Promise<string | undefined> {
    const mismatch = (await memberMismatch(command.to))(this.#host.self());
    if (mismatch !== undefined) return `the command is not for this node: ${mismatch}`;
    return (
      expiry(command, this.#clockMs()) ??
      this.#host.used.add(command.atMs, splitSignedText(text).json, signer)
    );
  }

  #clockMs(): number {
    return this.#host.clockMs?.() ?? Date.now();
  }

  #readTrust(): Promise<Trust> {
    const { files } = this.policy;
    const atMs = performance.now();
    const last = this.#last;
    if (last && atMs - last.atMs < trustCacheMs && isDeepStrictEqual(last.files, files))
      return last.trust;
    const trust = readTrustFiles(files).then((texts) => parseTrust(texts, files));
    this.#last = { atMs, files, trust };
    return trust;
  }
}

/** Returns the reason why a command has expired, or undefined if it may still start. */
export function expiry(
  { atMs, expiresMs }: SignedCommand,
  clockMs = Date.now(),
): string | undefined {
  const lateMs = clockMs - Math.min(expiresMs, atMs + commandLifetimeMs);
  return lateMs > 0 ? `the command expired ${timeText(lateMs)} ago${clockHint}` : undefined;
}

const clockHint = ' (check the clocks of this node and of the signer)';

const timeText = (ms: number) => formatGoDuration(Math.ceil(ms / 60_000) * 60_000);
