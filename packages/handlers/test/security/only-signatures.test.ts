// @module-tag ci
// An attacker with the gossip key and full access to an agent sends every declared call to a real
// node, with the most dangerous input that it can make up.

import { randomUUID } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestCluster, TestOperator } from '@tserf/agent/testing';
import type { DeclaredQuery, DeclaredRequest, TwoWayQuery } from '@tserf/client';
import { newTickets, type Subject, splitSignedText } from '@tserf/signing';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { registerPlugin } from '../../../agent/src/plugins/load-plugin.js';
import { bucketCount } from '../../../agent/src/status/inventory/protocol.js';
import { specIdOf } from '../../../rollout/src/protocol/envelope.js';
import { RolloutKey } from '../../../rollout/src/protocol/rollout-key.js';
import configPush from '../../src/config-push/index.js';
import deploy from '../../src/deploy/index.js';
import exec from '../../src/exec/index.js';
import { run } from '../rollout-commands/run.js';
import { readTree } from '../shared/files.js';
import { declaredCalls, guards, nameOf } from './declared-calls.js';

type Call = DeclaredRequest | DeclaredQuery;
type Sign = (fields: Subject & Record<string, unknown>) => string;

const ada = new TestOperator('ada');
const blogRoles = ['deploy', 'logs', 'run', 'delete-data'].map((action) => `${action}.blog@tserf`);
const blog = new TestOperator('blog', { roles: [...blogRoles, 'secret.blog/*@tserf'] });
const stranger = new TestOperator('stranger');

const calls = await declaredCalls();
const dir = mkdtempSync(join(tmpdir(), 'tserf-signatures-'));
/** Everything that a deploy, a push or a command would change is in this directory. */
const watched = join(dir, 'watched');
const pushed = join(watched, 'app.conf');
const mark = `echo ran >> ${join(watched, 'commands')}`;
const others = [registerPlugin(configPush), registerPlugin(exec)] as const;
let cluster: TestCluster;

beforeAll(async () => {
  mkdirSync(watched);
  const appIn = (name: string) => ({ dir: join(watched, name), after: mark, healthy_for: '1ms' });
  cluster = await TestCluster.start(deploy, {
    nodes: ['web'],
    options: { apps: { shop: appIn('shop'), blog: appIn('blog') } },
    operators: [ada, blog],
    config: {
      handlers: [
        { use: others[0].use, with: { files: [{ path: pushed, reload: mark }] } },
        { use: others[1].use },
      ],
    },
  });
  const source = join(dir, 'source');
  const env = cluster.node('web').env(ada);
  mkdirSync(source);
  for (const version of ['1', '2']) {
    writeFileSync(join(source, 'file'), version);
    expect(await run(['deploy', 'shop', version, source], { env })).toMatchObject({ code: 0 });
    const push = ['push', join(source, 'file'), `-path=${pushed}`];
    expect(await run(push, { env })).toMatchObject({ code: 0 });
  }
}, 300_000);

afterAll(async () => {
  await cluster?.stop();
  for (const { release } of others) release();
  rmSync(dir, { recursive: true });
});

test('every declared call has a reason why it is safe without a signature', () => {
  const listed = Object.entries(guards).flatMap(([plugin, ofPlugin]) =>
    Object.keys(ofPlugin).map((name) => `${plugin} ${name}`),
  );

  expect(calls.map((call) => `${call.plugin} ${nameOf(call)}`).sort()).toEqual(listed.sort());
});

/** Changes the resource of a command that an admin has signed. */
const repurposed: Sign = (fields) => {
  const genuine = ada.sign({ ...fields, resource: 'blog' });
  return genuine.replace('"resource":"blog"', `"resource":${JSON.stringify(fields.resource)}`);
};

test.for<[string, Sign, RegExp]>([
  ['no signature', (fields) => `${splitSignedText(ada.sign(fields)).json}\n`, /not signed/],
  ["a stranger's key", (fields) => stranger.sign(fields), /not in the operators file/],
  ['a signature for another command', repurposed, /does not match/],
  ["another app's key", (fields) => blog.sign(fields), /role/],
])('no call changes anything with %s', { timeout: 300_000 }, async ([, sign, refusal]) => {
  const before = await stateOfNode();
  // These plugins neither deploy, push nor execute, so the node doesn't run them.
  const running = calls.filter(({ plugin }) => !['notify', 'uptime'].includes(plugin));

  for (const call of running) {
    const guard = guards[call.plugin]?.[nameOf(call)];
    const name = `${call.plugin} ${nameOf(call)}`;
    for (const input of await inputsFor(call, sign)) {
      const reply = await send(call, input);
      // Otherwise, the attack might have failed only because of a mistake in its input.
      if (guard === 'signature') expect.soft(reply, name).toMatch(refusal);
      if (guard === 'rollout') expect.soft(reply, name).toMatch('rejected');
    }
  }

  expect(await stateOfNode()).toEqual(before);
});

async function stateOfNode() {
  const node = cluster.node('web');
  const specIds = calls.filter(({ name }) => name === 'specIds');
  return {
    files: readTree(watched),
    specs: await Promise.all(specIds.map((call) => send(call, { offset: 0 }))),
    accepted: node.auditLog.filter(({ result }) => result !== 'refused'),
    tags: node.member.tags,
  };
}

/** Resolves to the reply or the error, as text. */
async function send(call: Call, input: object): Promise<string> {
  const node = cluster.node('web');
  try {
    if (call.kind === 'request') return JSON.stringify(await node.call(call, input as never));
    if (call.output === undefined) return String(await node.tell(call as never, input as never));
    return JSON.stringify(await node.ask(call as TwoWayQuery, input as never, { nodes: ['web'] }));
  } catch (error) {
    return String(error);
  }
}

/**
 * Returns a valid input for each thing that the call's plugin protects. A field means the same in
 * all calls, and each schema drops the fields that it doesn't have.
 */
async function inputsFor(call: Call, sign: Sign): Promise<object[]> {
  // The app has no secrets whose spec could be renewed.
  const secrets = call.name === 'renew' ? [] : ['shop/secrets', 'shop/grant'];
  const resources = { deploy: ['shop', ...secrets], 'config-push': [pushed] };
  const inputs = [];
  for (const resource of resources[call.plugin as keyof typeof resources] ?? ['shop']) {
    const fields = {
      ...harmlessFields,
      ...rolloutFields(call, resource, sign),
      ...sessionFields(call, sign),
      text: sign({ action: 'retire', resource: 'web', verb: 'retire', allowDowntime: true }),
      ...(call.name === 'sync' && { digest: Array(bucketCount).fill(0) }),
    };
    const result = await call.input['~standard'].validate(fields);
    expect.soft(result.issues, `add the fields of ${nameOf(call)} to this test`).toBeUndefined();
    if (result.issues === undefined) inputs.push(result.value as object);
  }
  return inputs;
}

const harmlessFields = {
  offset: 0,
  sinceMs: 0,
  limit: 1,
  id: 'id',
  ids: [],
  log: 'rollouts',
  by: 'evil',
  coordinator: 'web',
  node: 'web',
  to: {},
  sources: [],
  batch: [0],
  app: 'shop',
  service: 'shop',
  services: ['shop'],
  keys: [],
  token: 'token',
  seq: 1,
  digest: '',
  challenge: '',
  key: `age1${'q'.repeat(58)}`,
  verb: 'retire',
  allowDowntime: true,
  isReply: true,
  isFollowUp: true,
  wantsMissing: true,
  holder: { id: 'id', coordinator: 'web', description: '', sinceMs: 0, isPreemptible: true },
};

const key = new RolloutKey();

/** Tries to go back to the first version, whose files the node still has. */
function rolloutFields({ plugin, name }: Call, resource: string, sign: Sign) {
  const action = plugin === 'config-push' ? 'push' : resource.includes('/') ? 'secret' : 'deploy';
  const { auditLog } = cluster.node('web');
  const genuine = auditLog.filter(({ result }) => result === 'accepted');
  const own = genuine.filter((record) => resource.startsWith(record.resource));
  const { atMs: _, expiresMs: __, ...first } = JSON.parse(own[0]?.command ?? '');
  const signed = (fields: object) => {
    const { json, signature } = splitSignedText(sign({ ...fields, action, resource }));
    return { command: json, signature: signature.toString('base64') };
  };
  const spec = signed({
    ...first,
    id: randomUUID(),
    rolloutKey: key.publicKey,
    ...(action === 'secret' && { content: resource.endsWith('grant') ? { keys: [] } : noSecrets }),
    type: { declare: 'forget', dryRun: 'dry-run', preview: 'dry-run' }[name] ?? 'update',
    ...(name === 'declare' && { version: undefined, content: undefined, plan: undefined }),
  });
  const rollout = specIdOf(spec);
  const type = { step: 'apply', preview: 'preview', halt: 'halt' }[name] ?? name;
  const grant = { node: 'web', ...(name !== 'preview' && { fencingToken: 'token' }) };
  const isGrant = ['admit', 'step', 'halt', 'preview'].includes(name);
  const { version, content } = first;
  const verb = ['promote', 'cancel'].includes(name) ? name : 'unlock';
  const outcome = { action: 'update', result: 'failed', nodes: { count: 0, names: [] } };
  const times = { by: 'evil', coordinator: 'web', beganMs: 0, endedMs: 0 };
  return {
    resource,
    version,
    content,
    manifest: content.manifest,
    rollout,
    envelope: { spec, commit: key.prove(rollout, { type: 'commit' }) },
    privateKey: key.privateKey,
    proof: key.prove(rollout, { type, ...(isGrant && grant) } as never),
    fencingToken: 'token',
    step: 'apply',
    type: 'halt',
    command: signed({ verb, rollout, by: 'evil' }),
    change: { type: 'restart', resource, to: {} },
    entry: name === 'abort' ? { id: rollout, resource, version, ...outcome, ...times } : undefined,
  };
}

const noSecrets = { set: {}, unset: [], secretFor: '' };

/** Tries to run a command, read the logs, or delete the app with its data. */
function sessionFields({ plugin, name }: Call, sign: Sign) {
  const termsByCall: Record<string, Pick<Subject, 'action'> & Record<string, unknown>> = {
    'exec poll': { action: 'exec', resource: '', commandLine: mark },
    'deploy run': { action: 'run', node: 'web', commandLine: ['sh', '-c', mark] },
    'deploy logs': { action: 'logs', lines: 1, follows: false },
    'deploy remove': { action: 'delete-data', verb: 'remove' },
  };
  const terms = termsByCall[`${plugin} ${name}`];
  if (terms === undefined) return {};
  const { ticketKey, ticketFor } = newTickets();
  const signedCommand = sign({ resource: 'shop', ...terms, ticketKey });
  return { signedCommand, ticket: ticketFor('web'), action: 'read', deletesData: true };
}
