// Says for each request and query of the agent and its built-in plugins why it can't deploy, push
// or execute anything without a signature. A new call must be added here, and if it has an effect
// that any member or client can cause, also to docs/internals/threat-model.md.

import { readdirSync } from 'node:fs';
import type { HandlerDefinition } from '@tserf/agent/plugin';
import type { DeclaredQuery, DeclaredRequest } from '@tserf/client';
import { agentProtocol } from '../../../agent/src/main/agent-queries.js';
import { maintenanceProtocol } from '../../../agent/src/maintenance/protocol.js';

export type Guard =
  /** The node verifies an operator's signature before it does anything. */
  | 'signature'
  /** The call acts only on a rollout whose signature the node has verified. */
  | 'rollout'
  /** The call changes nothing, apart from caches. */
  | 'read-only'
  /** Anybody who can send the call causes this. */
  | { readonly unsignedEffect: string };

function all(guard: Guard, names: string): Record<string, Guard> {
  return Object.fromEntries(names.split(/\s+/).map((name) => [name, guard]));
}

const rolloutGuards = {
  ...all(
    'signature',
    `request.start request.dryRun request.control request.declare query.admit
     query.commit query.preview query.promote query.cancel query.unlock`,
  ),
  ...all('rollout', 'query.step query.halt query.migrated query.abort'),
  ...all(
    'read-only',
    `request.signing request.proposeRollback request.progress request.managed request.stopOutcome
     request.status request.statusWithOutput request.limits request.missing request.history
     request.key request.keys query.inspect query.poll query.progress query.specIds query.specs
     query.find query.status query.historyDigests query.historyIds query.historyEntries
     query.locate query.batch query.view query.claim`,
  ),
  'request.turn': { unsignedEffect: 'takes a place in the queue for a lease' },
  'request.upload': { unsignedEffect: 'stores chunks that nothing uses without a signed spec' },
  'request.stage': { unsignedEffect: 'makes a target pull a tag of an image' },
  'query.check': { unsignedEffect: "runs the node's own health check" },
  'query.digest': { unsignedEffect: 'makes the node fetch specs, which it verifies' },
  ...all(
    { unsignedEffect: 'compares installed files with their hashes' },
    'request.verify query.verify',
  ),
} satisfies Record<string, Guard>;

export const guards: Readonly<Record<string, Readonly<Record<string, Guard>>>> = {
  tserf: {
    ...all(
      'read-only',
      `request.status request.inventory request.timeline query.services query.warnings query.clock query.timeline
       query.report query.handlers query.log query.keyring query.leases query.pools query.survey`,
    ),
    ...all(
      { unsignedEffect: 'holds or awaits a lease, which blocks rollouts' },
      'query.acquire query.renew query.wait query.release',
    ),
    ...all(
      { unsignedEffect: 'changes the inventory' },
      'request.removeMissing query.announce query.sync',
    ),
  },
  [maintenanceProtocol.plugin]: {
    ...all('signature', 'request.submit query.store'),
    ...all('read-only', 'request.list request.check query.describe query.retirement query.fetch'),
    'query.compare': { unsignedEffect: 'makes the node fetch records, which it verifies' },
  },
  'config-push': { ...rolloutGuards, ...all('read-only', 'request.pushedModes query.pushedModes') },
  deploy: {
    ...rolloutGuards,
    ...all('signature', 'request.run query.logs query.remove'),
    ...all(
      'read-only',
      `request.secrets query.inspectApp query.overridden query.jobs query.isForHooks
       query.canStop query.needsDefinition query.processes query.confirmSecrets query.fileKey
       query.lostSecrets query.privacy`,
    ),
    'query.lookUpTag': { unsignedEffect: 'pulls a tag of an image, without running it' },
  },
  exec: all('signature', 'query.poll'),
  notify: { 'request.test': { unsignedEffect: "sends a test message to the node's channels" } },
  uptime: {
    'query.machine': 'read-only',
    'query.check': { unsignedEffect: 'fetches a URL, as far as remote_checks allows' },
  },
};

/** Returns the key of a call in its plugin's guards. */
export const nameOf = ({ kind, name }: DeclaredRequest | DeclaredQuery) => `${kind}.${name}`;

/** Lists the calls of the agent, and of every plugin in this package. */
export async function declaredCalls(): Promise<(DeclaredRequest | DeclaredQuery)[]> {
  const source = new URL('../../src/', import.meta.url);
  const names = readdirSync(source).filter((name) => name !== 'shared');
  const plugins: { default: HandlerDefinition }[] = await Promise.all(
    names.map((name) => import(`../../src/${name}/index.ts`)),
  );
  const protocols = plugins.flatMap((plugin) => plugin.default.protocol ?? []);
  return [agentProtocol, maintenanceProtocol, ...protocols].flatMap(({ requests, queries }) => [
    ...Object.values(requests),
    ...Object.values(queries),
  ]);
}
