import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestOperator } from '@tserf/agent/testing';
import { type AcceptedSpec, type Spec, type StepContext, sha256Of } from '@tserf/rollout';
import { Operators, parseTrust } from '@tserf/signing';
import { beforeEach, expect, test, vi } from 'vitest';
import { type FileKeyRequest, wrapFileKey } from '../../../src/deploy/secrets/grants.js';
import { NodeSecrets, type SecretsHost } from '../../../src/deploy/secrets/node-secrets.js';
import { SecretResource } from '../../../src/deploy/secrets/secret-resource.js';
import { encryptSecret } from '../../../src/shared/secrets/encryption.js';
import { nodeKeyIn } from '../../../src/shared/secrets/node-key.js';
import { testDir } from '../../shared/files.js';

const ada = new TestOperator('ada');
const ci = new TestOperator('ci', { roles: ['deploy.*@tserf', 'secret.blog/*@tserf'] });
const expired = new TestOperator('bob');
const stranger = new TestOperator('eve');

const expiredLine = expired.line.replace('@tserf"', '@tserf",valid-before="20200101"');
const trust = parseTrust({ operators: [ada.line, ci.line, expiredLine].join('\n') });

/** With `signatures: log`, the engine stores specs regardless of their signature. */
const operators = new Operators({
  policy: () => ({ trustDomain: 'test', signatures: 'log', files: { operators: 'operators' } }),
  self: () => ({ name: 'web', tags: {} }),
  trust: async () => trust,
  used: { add: async () => undefined },
  audit: { write: async () => {} },
});

/** The committed specs of the cluster, by resource. */
let desired: Map<string, Spec>;
let files: Map<string, Uint8Array>;
/** How each other member responds to a file key request. */
let peers: ((request: FileKeyRequest) => Promise<string | null>)[];
let clockMs: number;
beforeEach(() => {
  desired = new Map();
  files = new Map();
  peers = [];
  clockMs = Date.UTC(2019, 0);
});

function sign(resource: string, content: object | undefined, signer = ada): AcceptedSpec {
  clockMs += 1;
  const fields = { action: 'secret', resource, content, atMs: clockMs };
  const [command, signature] = signer.sign(fields).split('\n');
  return { ...fields, envelope: { spec: { command, signature } } } as unknown as AcceptedSpec;
}

function commit(...args: Parameters<typeof sign>): AcceptedSpec {
  const spec = sign(...args);
  desired.set(spec.resource, spec);
  return spec;
}

async function encrypted(resource: string, value: string, ...nodes: readonly Node[]) {
  const keys = await Promise.all(nodes.map((node) => node.publicKey()));
  const { bytes, hints } = await encryptSecret(resource, Buffer.from(value), keys);
  files.set(sha256Of(bytes), bytes);
  return { manifest: sha256Of(bytes), secretFor: hints };
}

async function set(name: string, value: string, ...nodes: readonly Node[]) {
  return commit(`shop/${name}`, await encrypted(`shop/${name}`, value, ...nodes));
}

/** A node with the app `shop`. */
class Node {
  readonly dir = testDir();
  readonly refresh = vi.fn();
  readonly #key = nodeKeyIn(this.dir);
  secrets = this.open();

  /** Opens the secrets as a restarted agent would. */
  open(): NodeSecrets {
    const context = {
      dir: this.dir,
      operators,
      self: { name: 'self' },
      members: () => [{ name: 'peer', status: 'alive' }],
      async *ask(_query: unknown, request: FileKeyRequest) {
        for (const peer of peers) yield { status: 'ok', output: await peer(request) };
      },
    } as unknown as SecretsHost['context'];
    const rollouts = { desired: () => [...desired.values()], refresh: this.refresh };
    return new NodeSecrets('shop', { context, rollouts, key: this.#key });
  }

  async publicKey(): Promise<string> {
    return (await this.#key()).publicKey;
  }

  resource(name: string): SecretResource {
    return new SecretResource(name, this.secrets);
  }

  async apply(spec: AcceptedSpec, isReconciling = false): Promise<void> {
    const bytes = files.get(String(spec.content['manifest']));
    const fetched = {
      summary: async () => ({ fileCount: 1, sizeBytes: bytes?.length }),
      read: async () => [{ type: 'file', bytes }],
    };
    const { signal } = new AbortController();
    const step = { isReconciling, signal, fetchFiles: async () => fetched };
    const resource = this.resource(spec.resource.replace('shop/', ''));
    await resource.prepare(spec, step as unknown as StepContext);
    await resource.activate(spec, step as unknown as StepContext);
  }

  async shareFileKey({ resource, content }: AcceptedSpec, to: Node): Promise<string | null> {
    const request = { resource, manifest: String(content['manifest']), key: await to.publicKey() };
    return this.secrets.shareFileKey(resource.replace('shop/', ''), request);
  }
}

test('a node stores values privately, and fetches them again if its file is damaged', async () => {
  const web = new Node();
  const spec = await set('A', 'swordfish', web);
  expect(await web.secrets.missing()).toBe('waiting for the secret A');
  await web.apply(spec);

  const file = join(web.dir, 'secrets-shop.json');
  expect(statSync(file).mode).toBe(0o100600);
  expect(await web.open().values()).toEqual({ A: 'swordfish' });
  expect(await web.open().missing()).toBeUndefined();

  writeFileSync(file, '{');
  web.secrets = web.open();
  expect(await web.resource('A').isEmpty()).toBe(true);
});

test('a value that is not committed yet does not count as missing', async () => {
  const web = new Node();
  await set('A', 'old', web);
  await web.apply(sign('shop/A', await encrypted('shop/A', 'new', web)));
  expect(await web.secrets.missing()).toBeUndefined();
});

test('only missed changes restart the app, and only when all of them have arrived', async () => {
  const web = new Node();
  await web.apply(await set('A', 'one', web));
  expect(await web.secrets.wasMissed()).toBe(false);

  const first = await set('A', 'two', web);
  const second = await set('B', 'two', web);
  await web.apply(first, true);
  expect(web.refresh).not.toHaveBeenCalled();
  await web.apply(second, true);
  expect(web.refresh).toHaveBeenCalledOnce();
  expect(await web.open().wasMissed()).toBe(true);

  await web.secrets.markApplied();
  expect(await web.open().wasMissed()).toBe(false);
});

test('a forgotten secret leaves no trace, and can be set again', async () => {
  const web = new Node();
  await web.apply(await set('A', 'swordfish', web));
  commit('shop/A', undefined);

  expect(await web.secrets.values()).toEqual({});
  expect(await web.secrets.wasMissed()).toBe(true);
  expect(readFileSync(join(web.dir, 'secrets-shop.json'), 'utf8')).not.toMatch(/sword|fileKey/);

  await web.apply(sign('shop/A', await encrypted('shop/A', 'new', web)));
  expect(await web.secrets.values()).toEqual({ A: 'new' });
});

test('a node refuses a value that would prevent the app from starting', async () => {
  const web = new Node();
  await expect(web.apply(await set('A', 'a\0b', web))).rejects.toThrow('without NUL');
  for (const name of 'ABCDEFGH') await web.apply(await set(name, 'x'.repeat(65_536), web));
  await expect(web.apply(await set('I', 'x', web))).rejects.toThrow('512 KiB in total');
});

test('a node shares a file key only under a valid grant that is newer than the secret', async () => {
  const web = new Node();
  const added = new Node();
  const keys = [await added.publicKey()];
  commit('shop/.grant', { keys });
  const spec = await set('A', 'swordfish', web);
  await web.apply(spec);
  const isRefused = async () => {
    expect(await web.shareFileKey(spec, added)).toBeNull();
    expect(await added.secrets.missing()).toContain('run "tserf secret grant shop"');
  };

  await isRefused();
  commit('blog/.grant', { keys });
  await isRefused();
  commit('shop/.grant', { keys: [await web.publicKey()] });
  await isRefused();
  for (const signer of [ci, stranger, expired]) {
    commit('shop/.grant', { keys }, signer);
    await isRefused();
  }

  commit('shop/.grant', { keys });
  expect(await web.shareFileKey(spec, added)).not.toBeNull();
  expect(await added.secrets.missing()).toBe('waiting for the secret A');

  const uncommitted = sign('shop/A', await encrypted('shop/A', 'rotated', web));
  await web.apply(uncommitted);
  expect(await web.shareFileKey(uncommitted, added)).toBeNull();
  desired.set('shop/A', uncommitted);
  expect(await web.shareFileKey(uncommitted, added)).toBeNull();
});

test('a secret whose signer has expired still reaches a new node', async () => {
  const web = new Node();
  commit('shop/A', await encrypted('shop/A', 'swordfish', web), expired);
  expect(await web.secrets.missing()).toBe('waiting for the secret A');
  commit('shop/A', await encrypted('shop/A', 'swordfish', web), stranger);
  expect(await web.secrets.missing()).toContain('the secret A must be set again');
});

test('a new node ignores file keys that a hostile member fabricates', async () => {
  const web = new Node();
  const added = new Node();
  const spec = await set('A', 'swordfish', web);
  await web.apply(spec);
  commit('shop/.grant', { keys: [await added.publicKey()] });
  peers = [
    async () => 'AAAA',
    (request) => wrapFileKey(request, new Uint8Array(16)),
    (request) => wrapFileKey(request, new Uint8Array()),
    (request) => web.secrets.shareFileKey('A', request),
  ];

  await added.apply(spec, true);
  expect(await added.secrets.values()).toEqual({ A: 'swordfish' });

  // The node can return to this value without help, even though the rollback is newer than the
  // grant.
  peers = [];
  await added.apply(await set('A', 'bad', web, added));
  const rollback = commit('shop/A', spec.content);
  expect(await added.resource('A').refuses(rollback)).toBeUndefined();
  await added.apply(rollback);
  expect(await added.secrets.values()).toEqual({ A: 'swordfish' });
});

test("another app's ciphertext is not stored, and its file key is not shared", async () => {
  const web = new Node();
  const thief = new Node();
  const copied = commit('shop/A', await encrypted('bank/A', 'swordfish', web));
  commit('shop/.grant', { keys: [await thief.publicKey()] });

  await expect(web.apply(copied)).rejects.toThrow('not encrypted for shop/A');
  expect(await web.secrets.values()).toEqual({});
  expect(await web.shareFileKey(copied, thief)).toBeNull();
});
