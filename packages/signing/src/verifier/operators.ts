import { isDeepStrictEqual } from 'node:util';
import type { SerfMember } from '@tserf/core';
import { errorText, formatGoDuration, memberMismatch } from '@tserf/core/internal';
import {
  commandLifetimeMs,
  type SignedCommand,
  type Subject,
  splitSignedText,
} from '../commands/signed-command.js';
import { parseTrust, readTrustFiles, type TrustFiles } from '../trust/trust-files.js';
import { type Trust, type Verdict, verifyCommand } from '../trust/verify-command.js';
import type { AuditEntry } from './audit.js';

/** The settings of a node about signed commands. */
export interface SigningPolicy {
  /** The trust domain that commands must be signed for. */
  readonly trustDomain: string;
  /** With `log`, commands without a valid signature are carried out, too. */
  readonly signatures: 'require' | 'log';
  /** Absolute paths. */
  readonly files: TrustFiles;
  /** Absolute paths of the files and directories from which the agent reads its configuration. */
  readonly configPaths?: readonly string[] | undefined;
}

/** What the caller knows about a command, and what the signed text must therefore say. */
export interface Expected extends Subject {
  /** Checks the further fields of a command whose signature is valid. Returns the reason to refuse it. */
  check?(command: SignedCommand): string | undefined | Promise<string | undefined>;
  /** Further resources that the command affects. The signer needs the role for them, too. */
  readonly alsoFor?: readonly string[];
  /** Needs a valid signature with `signatures: log`, too. */
  readonly isStrict?: boolean;
}

export interface OperatorsHost {
  policy(): SigningPolicy;
  self(): Pick<SerfMember, 'name' | 'tags'>;
  readonly used: { add(atMs: number, json: string, signer: string): Promise<string | undefined> };
  readonly audit: { write(entry: AuditEntry): Promise<void> };
  /** Milliseconds since the epoch. Default: the clock of this machine. */
  clockMs?(): number;
  /** Who may sign what. Default: the content of the policy's files. */
  trust?(): Promise<Trust>;
}

/** The files are read again after this time, so a change needs no reload. */
const rereadMs = 200;

/** Decides for one node which signed commands it carries out. The text of a command may be anything; no function rejects because of it. */
export class Operators {
  readonly #host: OperatorsHost;
  #last: { atMs: number; files: TrustFiles; trust: Promise<Trust> } | undefined;

  constructor(host: OperatorsHost) {
    this.#host = host;
  }

  get policy(): SigningPolicy {
    return this.#host.policy();
  }

  /** Checks signature, role and trust domain of a command of any age, for any node. Its signer may have expired since. Records nothing. */
  async verify(text: string, expected: Expected): Promise<Verdict> {
    const trust = await (this.#host.trust?.() ?? this.#readTrust()).catch(errorText);
    if (typeof trust === 'string') return { refusal: trust };
    const verdict = verifyCommand(text, trust, expected.alsoFor);
    const { command, refusal } = verdict;
    if (command === undefined || refusal !== undefined) return verdict;
    const aheadMs = command.atMs - this.#clockMs();
    if (aheadMs > commandLifetimeMs) {
      const refusal = `the command is ${timeText(aheadMs)} in the future${clocks}`;
      return { ...verdict, refusal, isTooEarly: true };
    }
    return { ...verdict, refusal: await this.#mismatch(command, expected).catch(errorText) };
  }

  /**
   * Decides whether this node begins to carry out a command now, and writes that into the audit log. Beyond `verify`, the command must be for
   * this node and must not have been accepted before, and neither it nor its signer may have expired. Call `record` with the result afterwards.
   */
  async accept(text: string, expected: Expected): Promise<Verdict> {
    let verdict = await this.verify(text, expected);
    const { command, signer = '', signerExpiry } = verdict;
    if (command !== undefined && verdict.refusal === undefined) {
      // The signer chooses the time in the command, so only this node's clock shows that the key is still valid.
      const hasExpired = signerExpiry !== undefined && this.#clockMs() >= signerExpiry.atMs;
      const refusal = hasExpired
        ? signerExpiry.message
        : await this.#use(command, text, signer).catch(errorText);
      verdict = { ...verdict, refusal };
    }
    const reason = verdict.refusal;
    const isTolerated = this.policy.signatures === 'log' && !expected.isStrict;
    const result = reason === undefined ? 'accepted' : isTolerated ? 'tolerated' : 'refused';
    await this.record({ ...expected, ...verdict, text, result, reason });
    return isTolerated && reason !== undefined ? {} : verdict;
  }

  /** Writes into the audit log. */
  record(entry: AuditEntry): Promise<void> {
    return this.#host.audit.write(entry);
  }

  async #mismatch(command: SignedCommand, expected: Expected): Promise<string | undefined> {
    const { trustDomain } = this.policy;
    if (command.trustDomain !== trustDomain)
      return `the command is for the trust domain '${command.trustDomain}', and this is '${trustDomain}'`;
    if (command.action !== expected.action || command.resource !== expected.resource)
      return 'the command is for something else';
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
    if (last && atMs - last.atMs < rereadMs && isDeepStrictEqual(last.files, files))
      return last.trust;
    const trust = readTrustFiles(files).then((texts) => parseTrust(texts, files));
    this.#last = { atMs, files, trust };
    return trust;
  }
}

/** Why it is too late to begin a command; undefined if it is not. */
export function expiry(
  { atMs, expiresMs }: SignedCommand,
  clockMs = Date.now(),
): string | undefined {
  const lateMs = clockMs - Math.min(expiresMs, atMs + commandLifetimeMs);
  return lateMs > 0 ? `the command expired ${timeText(lateMs)} ago${clocks}` : undefined;
}

const clocks = ' (is the clock of this node or of the signer wrong?)';

const timeText = (ms: number) => formatGoDuration(Math.ceil(ms / 60_000) * 60_000);
