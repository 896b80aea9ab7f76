import { signal } from '@preact/signals';
import type {
  Change,
  Headline,
  Kind,
  Node,
  Resource,
  Run,
  Service,
  State,
} from '../../api/schemas.js';
import { naturalOrder } from '../format/words.js';

// Each part of the agent's state is a separate signal, so that a change only rerenders what depends
// on it.

/** The name of the agent's node. Empty until the agent has responded. */
export const ownName = signal('');
/** A summary of the most serious problem. Undefined until the agent has responded. */
export const headline = signal<Headline | undefined>(undefined);
/** Worst first. */
export const services = signal<readonly Service[]>([]);
/** Sorted by name. */
export const nodes = signal<readonly Node[]>([]);
export const kinds = signal<readonly Kind[]>([]);
export const resources = signal<readonly Resource[]>([]);
export const lastRun = signal<Run | undefined>(undefined);
export const refusals = signal<State['refusals']>({});
export const isComplete = signal(false);
/**
 * The current time on the agent's clock, so that ages are correct even if the browser's clock is
 * off.
 */
export const now = signal(0);
/** When the agent sent its last message. */
export const lastMessageAt = signal(0);
export const connection = signal<'connecting' | 'live' | 'lost' | 'needs token'>('connecting');

/** Applies a change, or the full state that each connection starts with. */
export function update(message: State | Change): void {
  if ('self' in message) {
    ownName.value = message.self;
    refusals.value = message.refusals;
    nodes.value = sorted(message.nodes);
  } else if (message.nodes || message.removed) {
    const all = [...nodes.value, ...(message.nodes ?? [])];
    const byName = new Map(all.map((node) => [node.name, node]));
    const hasNewNames = byName.size > nodes.value.length;
    for (const name of message.removed ?? []) byName.delete(name);
    nodes.value = hasNewNames ? sorted([...byName.values()]) : [...byName.values()];
  }
  if (message.headline) headline.value = message.headline;
  if (message.services) services.value = message.services;
  if (message.kinds) kinds.value = message.kinds;
  if (message.resources) resources.value = message.resources;
  if (message.runs) lastRun.value = message.runs[0];
  isComplete.value = message.isComplete;
  lastMessageAt.value = message.at;
  now.value = message.at;
  connection.value = 'live';
}

const sorted = (all: readonly Node[]) => all.toSorted((a, b) => naturalOrder(a.name, b.name));
