import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DeclaredQuery, DeclaredRequest, InputOf } from '@tserf/client';
import { callBody, inputDigest, parseInput, signedResource } from '@tserf/client/protocol';
import type { Payload } from '@tserf/core';
import {
  type AuditRecord,
  commandJson,
  commandLifetimeMs,
  Ed25519Key,
  joinSignedText,
  parseAuditRecord,
  payloadHash,
  roleFor,
  type SignedCommand,
  type Subject,
  wrapPayload,
} from '@tserf/signing';

/** The `trust_domain` setting of all test nodes. */
export const trustDomain = 'test';

/**
 * Fields of a signed command that override or extend the defaults. By default, `id` is random,
 * `atMs` is the current time, `expiresMs` is five minutes later, `to` selects all nodes, and
 * `trustDomain` is `test`.
 */
export type CommandFields = Partial<SignedCommand>;

/** How a test signs a declared request or query. */
export interface Signing {
  /** Signs the call, which must be declared as `signed`. */
  readonly signer?: TestOperator | undefined;
  /** A result of `signCall`, for testing a call that is replayed or doesn't match its signature. */
  readonly signedCommand?: string | undefined;
  /** Binary data, which the plugin gets as `call.bytes`. */
  readonly bytes?: Uint8Array | undefined;
  /** For a request, the handler's name if it differs from the plugin's. */
  readonly handler?: string | undefined;
}

/**
 * An operator with a freshly generated SSH key. Nodes trust the operators listed in the `operators`
 * option of `TestHandler` or `TestCluster`.
 *
 * @example
 * ```ts
 * const ada = new TestOperator('ada', { roles: ['backup.db@tserf'] });
 * const handler = await TestHandler.start(backup, { operators: [ada] });
 * const reply = await handler.ask(protocol.queries.run, { volume: 'db' }, { signer: ada });
 * ```
 */
export class TestOperator {
  /** The name that plugins see as `signer`. */
  readonly name: string;
  /** The operator's line in an operators file. */
  readonly line: string;
  readonly #key = Ed25519Key.generate();

  /**
   * @param options.roles As in an operators file: `ACTION.RESOURCE@tserf`, with `*` as a wildcard.
   *   Default: all roles.
   * @throws {TypeError} For a name with spaces or quotes, or a role that doesn't end with `@tserf`.
   */
  constructor(name: string, { roles = ['*@tserf'] }: { readonly roles?: readonly string[] } = {}) {
    if (!/^[\w.@-]+$/.test(name)) throw new TypeError(`invalid operator name: '${name}'`);
    if (roles.length === 0 || !roles.every((role) => /^[^\s",]+@tserf$/.test(role)))
      throw new TypeError(`invalid roles [${roles}] (expected a list such as ['backup.*@tserf'])`);
    this.name = name;
    this.line = `${name} namespaces="${roles.join(',')}" ${this.#key.line}`;
  }

  /** Returns a signed command in the form that `context.operators.accept` expects. */
  sign(fields: Subject & CommandFields): string {
    const { atMs = Date.now() } = fields;
    const json = commandJson({
      trustDomain,
      id: randomBytes(9).toString('base64url'),
      atMs,
      expiresMs: atMs + commandLifetimeMs,
      to: {},
      ...fields,
    });
    return joinSignedText(json, this.#key.sign(json, roleFor(fields)));
  }

  /**
   * Resolves to the `signedCommand` for a declared request or query.
   *
   * @throws {TypeError} If the call is not declared as `signed`.
   * @throws {CallError} If the input is invalid.
   */
  async signCall<Call extends DeclaredRequest | DeclaredQuery>(
    call: Call,
    input: InputOf<Call>,
    { bytes, handler, ...fields }: CommandFields & Pick<Signing, 'bytes' | 'handler'> = {},
  ): Promise<string> {
    if (call.signed === undefined)
      throw new TypeError(`the ${call.kind} '${call.name}' is not declared as signed`);
    // Parse the input first, because the agent derives the resource from the validated input, with
    // defaults applied.
    const parsed = await parseInput(call.input, callBody(call, input, {}).json);
    return this.sign({
      action: call.signed.action,
      resource: signedResource(call.signed, parsed),
      inputSha256: inputDigest({ ...call, handler }, input, bytes),
      ...fields,
    });
  }

  /**
   * Returns the payload of a user event or an ordinary query for a handler with `signed: true`, as
   * `-sign` creates it.
   */
  signPayload(action: 'event' | 'query', name: string, payload?: Payload): Uint8Array {
    const bytes = typeof payload === 'string' ? Buffer.from(payload) : payload;
    return wrapPayload(this.sign({ action, resource: name, sha256: payloadHash(bytes) }), bytes);
  }

  /** Writes the private key into a directory, for `-identity`. Returns the path of the file. */
  writeKey(dir: string): string {
    const path = join(dir, `${this.name}.key`);
    writeFileSync(path, this.#key.privateFile(), { mode: 0o600 });
    return path;
  }
}

/**
 * Resolves to the `signedCommand` for a test's signing options, or undefined for an unsigned call.
 */
export async function signedCommandOf<Call extends DeclaredRequest | DeclaredQuery>(
  call: Call,
  input: InputOf<Call>,
  { signer, signedCommand, bytes, handler }: Signing,
): Promise<string | undefined> {
  return signedCommand ?? signer?.signCall(call, input, { bytes, handler });
}

/** Writes an operators file and returns its path. */
export function writeOperators(dir: string, operators: readonly TestOperator[]): string {
  const path = join(dir, 'operators');
  writeFileSync(path, operators.map(({ line }) => `${line}\n`).join(''));
  return path;
}

export function readAuditLog(path: string): AuditRecord[] {
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n') : [];
  return lines.flatMap((line) => parseAuditRecord(line) ?? []);
}
