import type { LeaseHolder } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import { sha256Of } from '../manifest/manifest.js';
import type { Spec } from '../protocol/spec.js';
import type { Availability, FailureCode } from './plan.js';
import { RolloutError } from './rollout-error.js';
import type { Roster } from './roster.js';

/** What a command asks for, apart from how fast. */
export type Intent = Pick<Spec, 'resource' | 'version' | 'content' | 'to' | 'isRollback'>;

/** How a rollout, or a command that waits for its turn, presents itself to others. */
export function holderOf(
  host: RolloutHost,
  intent: Intent,
  { id, by, sinceMs }: { readonly id: string; readonly by: string; readonly sinceMs: number },
): LeaseHolder {
  const { resource, version, isRollback } = intent;
  const words = isRollback ? `rollback ${resource}` : `${resource} ${version}`;
  return {
    id,
    coordinator: host.self.name,
    description: `"${`${host.kind.command} ${words}`.slice(0, 200)}" by ${by.slice(0, 80)}`,
    fingerprint: fingerprintOf(host, intent),
    sinceMs,
    isPreemptible: false,
  };
}

/** Equal for a command and its repetition. */
export function fingerprintOf({ kind }: RolloutHost, intent: Intent): string {
  const { resource, version, content, to, isRollback = false } = intent;
  const fields = [kind.plugin, resource, version, content, to, isRollback];
  return sha256Of(JSON.stringify(fields, (_, value) => withSortedKeys(value)));
}

/** Explains to the operator why the plan has given up. */
export function failureOf(
  { code, node: name }: { readonly code: FailureCode; readonly node?: string | undefined },
  roster: Roster,
  { version }: Spec,
): RolloutError {
  // If no node has failed, none has had its turn.
  const [node] =
    name === undefined
      ? roster.inState('rejected', 'unreachable', 'skipped')
      : roster.named([name]);
  const cause = node && `${node.name}: ${node.progress?.reason}`;
  if (code === 'node-failed') return new RolloutError('failed', code, cause ?? 'a node has failed');
  if (code === 'no-healthy-node') {
    const reason = `no node is healthy on ${version}${cause === undefined ? '' : ` (${cause})`}`;
    return new RolloutError('failed', code, reason);
  }
  const others = roster.all.flatMap((other) => {
    const availability = other.availability(node?.service);
    return other === node || availability === undefined
      ? []
      : `${other.name} ${availabilityTexts[availability] ?? 'is not serving'}`;
  });
  const listed = others.slice(0, 3).join(', ') + (others.length > 3 ? ', …' : '');
  const problem = `${name} is the last node that serves ${node?.service} (${listed})`;
  const [tried] = roster.inState('still-down');
  const doubt =
    tried && roster.inState('done').length === 0
      ? `, and ${version} is untested: it did not fix ${tried.name}`
      : '';
  const remedy = 'Bring another node back first, or repeat the command with -allow-downtime';
  return new RolloutError('failed', code, `${problem}${doubt}. ${remedy}`);
}

const availabilityTexts: Partial<Record<Availability, string>> = {
  down: 'is down',
  drained: 'is drained',
  empty: 'has nothing to serve',
  gone: 'is unreachable',
};

function withSortedKeys(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1)));
}
