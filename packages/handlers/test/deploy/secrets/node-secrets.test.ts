// @module-tag ci
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestOperator } from '@tserf/agent/testing';
import type { Files, SpecOf, StepContext } from '@tserf/rollout';
import { readSpec } from '@tserf/rollout/protocol';
import { Operators, parseTrust } from '@tserf/signing';
import { assert, beforeEach, expect, test, vi } from 'vitest';
import { StateFiles } from '../../../../agent/src/state/state-files.js';
import { committed, seal } from '../../../../rollout/test/engine/world/rogue.js';
import { optionsSchema } from '../../../src/deploy/app/options.js';
import { AppSettings } from '../../../src/deploy/app/settings.js';
import { nextManifest } from '../../../src/deploy/commands/secret/next-manifest.js';
import { createApp } from '../../../src/deploy/create-app.js';
import { answerChallenge, createChallenge } from '../../../src/deploy/secrets/confirmation.js';
import { type FileKeyRequest, wrapFileKey } from '../../../src/deploy/secrets/grants.js';
import { digestOf, namesIn } from '../../../src/deploy/secrets/manifest.js';
import { NodeSecrets, type SecretsHost } from '../../../src/deploy/secrets/node-secrets.js';
import { type Base, secretsContentSchema } from '../../../src/deploy/secrets/protocol.js';
import { Secrets } from '../../../src/deploy/secrets/secrets.js';
import { SecretsResource } from '../../../src/deploy/secrets/secrets-resource.js';
import { encryptSecret } from '../../../src/shared/secrets/encryption.js';
import { nodeKeyIn } from '../../../src/shared/secrets/node-key.js';
import { openRecipient } from '../../../src/shared/secrets/recipient.js';
import { testDir } from '../../shared/files.js';
import { appContext, appFiles } from '../app-context.js';

type Update = SpecOf<'update'>;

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
let desired: Map<string, Update | SpecOf<'forget'>>;
const manifests = new Map<unknown, Base['files']>();
const chunks = new Map<unknown, Uint8Array>();
/** How each other member responds to a file key request. */
let peers: ((request: FileKeyRequest) => Promise<string | null>)[];
let clockMs: number;
beforeEach(() => {
  desired = new Map();
  peers = [];
  clockMs = Date.UTC(2019, 0);
});

function sign(resource: string, content: Update['content'], signer = ada): Update {
  clockMs += 1;
  const fields = { resource, version: '1', content, atMs: clockMs };
  const sealed = seal(fields, (all) => signer.sign({ ...all, action: 'secret' }));
  return readSpec(committed(sealed)) as Update;
}

function commit(spec: Update): Update {
  desired.set(spec.resource, spec);
  return spec;
}

function forget(resource: string): void {
  clockMs += 1;
  const fields = { type: 'forget', resource, atMs: clockMs };
  const sealed = seal(fields, (all) => ada.sign({ ...all, action: 'secret' }));
  desired.set(resource, readSpec(committed(sealed)) as SpecOf<'forget'>);
}

async function grant(node: Node, { app = 'shop', signer = ada } = {}): Promise<void> {
  commit(sign(`${app}/grant`, { keys: [await node.publicKey()] }, signer));
}

/** Signs a spec that sets these values, and carries over the other committed ones. */
async function draft(
  values: Record<string, string>,
  nodes: readonly Node[],
  { signer = ada, boundTo = 'shop' } = {},
) {
  const keys = await Promise.all(nodes.map((node) => node.publicKey()));
  const encrypted = new Map<string, Uint8Array>();
  const content = { set: {} as Record<string, string>, unset: [], secretFor: '' };
  for (const [name, value] of Object.entries(values)) {
    const { bytes, hints } = await encryptSecret(`${boundTo}/${name}`, Buffer.from(value), keys);
    encrypted.set(name, bytes);
    content.set[name] = digestOf(bytes);
    content.secretFor = hints;
  }
  const spec = desired.get('shop/secrets');
  const base = {
    spec: spec?.envelope.spec,
    files: manifests.get(spec?.type === 'update' && spec.content['manifest']) ?? [],
  };
  const files = nextManifest(
    base,
    namesIn(base.files).filter((name) => !encrypted.has(name)),
    encrypted,
  );
  assert(files);
  for (const { sha256 } of files.chunks)
    chunks.set(sha256, chunks.get(sha256) ?? files.read(sha256));
  manifests.set(
    files.manifest,
    files.contents.entries.filter((entry) => entry.type === 'file'),
  );
  return sign('shop/secrets', { ...content, manifest: files.manifest }, signer);
}

const set = async (...args: Parameters<typeof draft>) => commit(await draft(...args));

function filesOf(manifest: string): Files {
  const entries = manifests.get(manifest) ?? [];
  return {
    async fetch() {},
    summary: async () => ({ fileCount: entries.length, sizeBytes: 0 }),
    read: async () => entries.map((entry) => ({ ...entry, bytes: chunks.get(entry.sha256[0]) })),
  } as unknown as Files;
}

/** A node with the app `shop`. */
class Node {
  readonly dir = testDir();
  readonly refresh = vi.fn();
  readonly key = nodeKeyIn(this.dir);
  secrets = this.open();

  /** Opens the secrets as a restarted agent would. */
  open(): NodeSecrets {
    const stateFiles = new StateFiles({ warn() {}, logError() {} });
    const context = {
      stateFile: (name: string, format: never) => stateFiles.open(join(this.dir, name), format),
      operators,
      self: { name: 'self' },
      inventory: async () =>
        peers.map((_, index) => ({
          name: `${index}`,
          isAlive: true,
          services: [{ name: 'shop' }],
        })),
      async *ask(_query: unknown, request: FileKeyRequest) {
        for (const [index, peer] of peers.entries())
          yield { from: `${index}`, status: 'ok', output: await peer(request) };
      },
    } as unknown as SecretsHost['context'];
    const rollouts = {
      desired: (resource: string) => desired.get(resource),
      files: filesOf,
      specs: () => [],
      refresh: this.refresh,
      async requireSpecs() {},
    };
    return new NodeSecrets('shop', { context, rollouts, key: this.key });
  }

  async publicKey(): Promise<string> {
    return (await this.key()).publicKey;
  }

  get resource(): SecretsResource {
    return new SecretsResource(this.secrets);
  }

  /** Opens the app, whose releases are not installed. */
  async app() {
    const { shop } = optionsSchema.parse({ apps: { shop: { dir: join(this.dir, 'shop') } } }).apps;
    assert(shop);
    const context = { ...appContext(), secrets: this.secrets };
    const files = await appFiles(this.dir);
    const settings = new AppSettings(context, shop, files.settings);
    return { app: createApp(context, shop, files), settings };
  }

  async apply(spec: Update, isReconciling = false): Promise<void> {
    const step = { isReconciling, signal: new AbortController().signal } as StepContext;
    await this.resource.prepare(spec, step);
    await this.resource.activate(spec, step);
  }

  /** Asks for the file key of the first value that a spec sets. */
  async shareFileKey({ content }: Update, to: Node): Promise<string | null> {
    const [digest = ''] = Object.values(secretsContentSchema.parse(content).set);
    return this.secrets.shareFileKey({ app: 'shop', digest, key: await to.publicKey() });
  }
}

test('a node stores values privately, and decrypts them again if its file is damaged', async () => {
  const web = new Node();
  const spec = await set({ A: 'swordfish' }, [web]);
  expect(await web.secrets.missing()).toBe('waiting for the secrets of shop');
  await web.apply(spec);

  const file = join(web.dir, 'secrets-shop.json');
  expect(statSync(file).mode).toBe(0o100600);
  expect(await web.open().values()).toEqual({ A: 'swordfish' });
  expect(await web.open().missing()).toBeUndefined();

  writeFileSync(file, '{');
  web.secrets = web.open();
  expect(await web.resource.isEmpty()).toBe(true);
  expect(await web.secrets.missing()).toBeDefined();
  await web.apply(spec, true);
  expect(await web.secrets.values()).toEqual({ A: 'swordfish' });
});

test('a node remembers that an app has no secrets, even if the cluster never records the app', async () => {
  const web = new Node();
  expect(await web.secrets.unrecorded()).toBe('app');
  commit(sign('shop', { manifest: '0' }));
  expect(await web.secrets.unrecorded()).toBe('secrets');

  await web.secrets.recordNone();
  desired.clear();

  expect(await web.open().unrecorded()).toBe('values');
});

test('secrets that were stored and undone stay on record', async () => {
  const web = new Node();
  const opened = { spec: { id: 'a', atMs: 1 }, keys: [], values: { A: 'swordfish' } };

  await web.secrets.store(opened, 'rollout');
  await web.secrets.store(undefined, 'undo');

  expect(await web.open().unrecorded()).toBeUndefined();
});

test('a version that is not committed yet does not count as missing', async () => {
  const web = new Node();
  await set({ A: 'old' }, [web]);
  await web.apply(await draft({ A: 'new' }, [web]));
  expect(await web.secrets.missing()).toBeUndefined();
});

test('a new release waits until an interrupted change has been undone', async () => {
  const web = new Node();
  const old = await set({ A: 'old' }, [web]);
  await web.apply(await draft({ A: 'never committed' }, [web]));
  const { app } = await web.app();
  const step = {
    signal: new AbortController().signal,
    enter: () => void web.apply(old, true),
    // This is the first part of an installation.
    fetchFiles: async () => Promise.reject(await web.secrets.values()),
  } as unknown as StepContext;

  await expect(app.prepare(sign('shop', { manifest: '0' }), step)).rejects.toEqual({ A: 'old' });
});

test('restoring the values that an app already runs with does not restart it', async () => {
  const web = new Node();
  const spec = await set({ A: 'a' }, [web]);
  await web.apply(spec);
  const { settings } = await web.app();
  const release = { version: '1', content: {}, location: { runtime: 'systemd' } } as const;
  await settings.activate(await settings.desired(release), undefined);

  writeFileSync(join(web.dir, 'secrets-shop.json'), '{');
  web.secrets = web.open();
  const { app } = await web.app();
  await web.apply(spec, true);
  expect(await app.isStale()).toBe(false);

  await web.apply(await set({ A: 'missed' }, [web]), true);
  expect(await app.isStale()).toBe(true);
});

test('going back never restores older secrets than the committed ones', async () => {
  const web = new Node();
  const release = { version: '1', content: {}, location: { runtime: 'systemd' } } as const;
  const { settings } = await web.app();
  const restored = async () => (await settings.lastHealthy(release)).secrets;
  async function restart() {
    await settings.activate(await settings.desired(release), undefined);
    await settings.confirm();
  }
  await web.apply(await set({ A: 'revoked' }, [web]));
  await restart();

  await web.apply(await set({ A: 'committed' }, [web]));
  expect(await restored()).toEqual({ A: 'committed' });
  await web.apply(await draft({ A: 'newer' }, [web]));
  expect(await restored()).toEqual({ A: 'committed' });
  await settings.restore(await settings.lastHealthy(release));
  expect(settings.unconfirmedSecrets).toEqual(['A']);

  await restart();
  expect(await restored()).toEqual({ A: 'newer' });
});

test('replaced values survive a crash until the next commit, and are then erased', async () => {
  const web = new Node();
  await web.apply(await set({ A: 'old value' }, [web]));
  const next = await draft({ A: 'new value' }, [web]);
  await web.apply(next);
  await web.resource.prune();
  expect((await web.open().committed())?.values).toEqual({ A: 'old value' });

  commit(next);
  await web.resource.prune();

  expect(readFileSync(join(web.dir, 'secrets-shop.json'), 'utf8')).not.toContain('old value');
});

test('a node that missed several changes gets them together, and restarts once', async () => {
  const web = new Node();
  await web.apply(await set({ A: 'one', B: 'one' }, [web]));
  expect(await web.secrets.areDue()).toBe(false);

  await set({ A: 'two' }, [web]);
  await web.apply(await set({ C: 'three' }, [web]), true);
  expect(await web.secrets.values()).toEqual({ A: 'two', B: 'one', C: 'three' });
  expect(web.refresh).toHaveBeenCalledOnce();
  expect(await web.open().areDue()).toBe(true);
});

test('the values of a rollout with a restart are due once they are committed', async () => {
  const web = new Node();
  const spec = await draft({ A: 'one' }, [web]);
  await web.apply({ ...spec, restartsOwner: true });
  expect(await web.open().areDue()).toBe(false);

  commit(spec);
  expect(await web.open().areDue()).toBe(true);

  await web.apply(await set({ A: 'without a restart' }, [web]));
  expect(await web.open().areDue()).toBe(false);
});

test.for([true, false])('an undo restarts the app if its rollout does: %s', async (restarts) => {
  const web = new Node();
  const spec = await draft({ A: 'one' }, [web]);
  await web.apply(restarts ? { ...spec, restartsOwner: true } : spec);

  await web.resource.restore(undefined, {} as StepContext);

  expect(await web.open().areDue()).toBe(restarts);
});

test('forgotten secrets leave no trace, restart nothing, and can be set again', async () => {
  const web = new Node();
  await web.apply(await set({ A: 'swordfish' }, [web]), true);
  forget('shop/secrets');

  expect(await web.secrets.values()).toEqual({});
  expect(await web.secrets.areDue()).toBe(false);
  await web.resource.prune();
  expect(await web.secrets.areDue()).toBe(false);
  expect(readFileSync(join(web.dir, 'secrets-shop.json'), 'utf8')).not.toMatch(/sword|fileKey/);

  await web.apply(await draft({ A: 'new' }, [web]));
  await web.resource.prune();
  expect(await web.secrets.values()).toEqual({ A: 'new' });
});

test('a node stores no value of a version that would prevent the app from starting', async () => {
  const web = new Node();
  await expect(web.apply(await draft({ A: 'a', B: 'a\0b' }, [web]))).rejects.toThrow('without NUL');
  const large = Object.fromEntries([...'ABCDEFGHI'].map((name) => [name, 'x'.repeat(65_536)]));
  await expect(web.apply(await draft(large, [web]))).rejects.toThrow('512 KiB in total');
  expect(await web.secrets.values()).toEqual({});
});

test('a value that no operator set is refused, however often operators carry it over', async () => {
  const web = new Node();
  await set({ NODE_OPTIONS: 'evil' }, [web], { signer: stranger });
  for (const value of ['one', 'two'])
    await expect(web.apply(await set({ A: value }, [web]))).rejects.toThrow(
      'NODE_OPTIONS must be set again',
    );

  const { content } = await draft({ NODE_OPTIONS: 'evil' }, [web]);
  const unlisted = sign('shop/secrets', { ...content, set: {} });
  await expect(web.apply(unlisted)).rejects.toThrow('no operator has signed');

  desired.set('shop/secrets', sign('blog/secrets', content, ci));
  await expect(web.apply(await set({ A: 'three' }, [web]))).rejects.toThrow(
    'no operator has signed',
  );
  expect(await web.secrets.values()).toEqual({});
});

test('a first version does not drop secrets whose spec the cluster has lost', async () => {
  const web = new Node();
  await web.apply(await draft({ A: 'a' }, [web]));
  const refusalOf = async (values: Record<string, string>) => {
    const spec = await draft(values, [web]);
    return web.resource.refuses({ ...spec, envelope: { spec: spec.envelope.spec } });
  };
  expect(await refusalOf({ B: 'b' })).toContain('set A in the same command');
  expect(await refusalOf({ A: 'a', B: 'b' })).toBeUndefined();
});

test('an earlier version cannot be brought back', async () => {
  const web = new Node();
  const spec = await draft({ A: 'a' }, [web]);
  expect(await web.resource.refuses({ ...spec, isKept: true })).toContain('can only be changed');
});

test('a node shares a file key only under a valid grant that is newer than the value', async () => {
  const web = new Node();
  const added = new Node();
  await grant(added);
  const spec = await set({ A: 'swordfish' }, [web]);
  await web.apply(spec);
  const isRefused = async () => {
    expect(await web.shareFileKey(spec, added)).toBeNull();
    await expect(added.apply(spec)).rejects.toThrow('cannot read A');
    expect(await added.secrets.missing()).toContain('run "tserf secret grant shop"');
  };

  await isRefused();
  await grant(added, { app: 'blog' });
  await isRefused();
  await grant(web);
  await isRefused();
  for (const signer of [ci, stranger, expired]) {
    await grant(added, { signer });
    await isRefused();
  }

  await grant(added);
  expect(await added.secrets.missing()).toBe('waiting for the secrets of shop');
  const later = await set({ B: 'later' }, [web]);
  await web.apply(later);
  expect(await web.shareFileKey(spec, added)).not.toBeNull();
  expect(await web.shareFileKey(later, added)).toBeNull();

  const uncommitted = await draft({ A: 'rotated' }, [web]);
  await web.apply(uncommitted);
  await grant(added);
  expect(await web.shareFileKey(uncommitted, added)).toBeNull();
});

test('a value whose signer has an expiry does not reach a new node', async () => {
  await set({ A: 'swordfish' }, [new Node()], { signer: expired });
  const web = new Node();

  await expect(web.apply(await set({ B: 'b' }, [web]))).rejects.toThrow(
    /A must be set again: the key of bob has an expiry/,
  );
});

test('a new node ignores file keys that a hostile member fabricates', async () => {
  const web = new Node();
  const added = new Node();
  const spec = await set({ A: 'swordfish' }, [web]);
  await web.apply(spec);
  await grant(added);
  peers = [
    async () => 'AAAA',
    (request) => wrapFileKey(request, new Uint8Array(16)),
    (request) => wrapFileKey(request, new Uint8Array()),
    (request) => web.secrets.shareFileKey(request),
  ];

  await added.apply(spec, true);
  expect(await added.secrets.values()).toEqual({ A: 'swordfish' });

  // The node can return to this value without help.
  peers = [];
  await added.apply(await draft({ A: 'bad' }, [web, added]));
  await added.apply(spec);
  expect(await added.secrets.values()).toEqual({ A: 'swordfish' });
});

test("another app's ciphertext is not stored, and its file key is not shared", async () => {
  const web = new Node();
  const thief = new Node();
  const copied = await set({ A: 'swordfish' }, [web], { boundTo: 'bank' });
  await grant(thief);

  await expect(web.apply(copied)).rejects.toThrow('not encrypted for shop/A');
  expect(await web.secrets.values()).toEqual({});
  expect(await web.shareFileKey(copied, thief)).toBeNull();
});

test('a confirmation holds only for its question, and decrypts nothing else', async () => {
  const key = await new Node().key();
  const [older, base, newer] = [1, 2, 3].map((atMs) => ({ id: `${atMs}`, atMs }));
  const { request, interpret } = await createChallenge({ app: 'shop', base }, key.publicKey);
  const answers = [undefined, older, base, newer].map((own) => answerChallenge(request, own, key));
  expect((await Promise.all(answers)).map(interpret)).toEqual([
    'behind',
    'behind',
    'current',
    'denied',
  ]);

  const { bytes } = await encryptSecret('shop/A', Buffer.from('swordfish'), [key.publicKey]);
  const challenge = Buffer.from(bytes).toString('base64');
  for (const altered of [{ base: newer }, { app: 'blog' }, { app: 'shop/A', challenge }])
    await expect(answerChallenge({ ...request, ...altered }, newer, key)).rejects.toThrow();
});

/** Starts the plugin's part for secrets in a node's directory. */
async function startSecrets({ dir }: Node, { warn = vi.fn(), requireSpecs = async () => {} }) {
  const context = { dir: join(dir, 'deploy'), services: { warn } };
  const rollouts = { desired: () => undefined, requireSpecs };
  return new Secrets(context as never, rollouts as never, await openRecipient(context as never));
}

test('a node whose specs are unreadable confirms nothing', async () => {
  const web = new Node();
  const requireSpecs = () => Promise.reject(new Error('unreadable'));
  const { queries } = await startSecrets(web, { requireSpecs });
  const { request } = await createChallenge({ app: 'shop' }, await web.publicKey());

  await expect(queries.confirmSecrets(request, {} as never)).rejects.toThrow('unreadable');
});

test('a damaged key raises a warning at startup', async () => {
  const web = new Node();
  const warn = vi.fn();
  writeFileSync(join(web.dir, 'secret.key'), 'AGE-SECRET-KEY-1');
  await startSecrets(web, { warn });
  expect(warn).toHaveBeenLastCalledWith('secret-key', expect.stringContaining('is damaged'));
});

test('secrets that override postdated ones are not mistaken for older ones', async () => {
  const node = new Node();
  const { id, atMs } = await set({ TOKEN: 'old' }, [node]);
  clockMs -= 86_400_000;
  const next = { ...(await draft({ TOKEN: 'new' }, [node])), overrides: [{ id, atMs }] };

  await node.apply(next);

  expect(await node.secrets.missing()).toBeUndefined();
});
