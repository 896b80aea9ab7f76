import type { MessageReply } from '../../../src/protocol/messages.js';
import { type Envelope, specIdOf } from '../../../src/protocol/spec.js';
import { second } from './clock.js';
import type { PluginName } from './machine.js';
import type { Query } from './network.js';
import { resourceOf } from './service.js';

/** Checks that what a target has just replied is true. */
export function checkReply(query: Query, reply: MessageReply<'poll' | 'commit'> | null): void {
  if (query.name === 'commit' && reply?.status === 'ok') checkDurability(query);
  if (query.name === 'halt' && reply?.status === 'ok') checkHalt(query);
  if (query.name === 'poll' && reply?.status === 'done') checkCompletion(query);
}

function checkDurability({ to, plugin, input }: Query): void {
  const { spec, commit = '' } = input['envelope'] as Envelope;
  const { store } = to.engine(plugin as PluginName).parts;
  const isStored = store.all.some(
    ({ id, envelope }) => id === specIdOf(spec) && envelope.commit === commit,
  );
  if (isStored && !to.disk.state[plugin as PluginName].get('specs.json')?.includes(commit))
    to.world.violate('a commit is acknowledged before it is on disk', to.name);
}

function checkHalt(query: Query): void {
  const { to, input } = query;
  const { agent, world } = to;
  const executor = executorOf(query);
  const admission = executor?.admission;
  if (input['type'] !== 'halt' || !executor?.isRunning) return;
  world.count('halt');
  world.clock.after(second, () => {
    if (to.agent !== agent || admission?.outcomeOf('apply') !== undefined) return;
    if (executor.phase?.startsWith('healthy for')) world.violate('a halted step goes on', to.name);
  });
}

function checkCompletion(query: Query): void {
  const { to, input } = query;
  const plugin = query.plugin as PluginName;
  const executor = executorOf(query);
  if (input['step'] !== 'apply' || executor?.isRunning) return;
  if (executor?.actual?.id !== input['rollout']) return;
  for (const { name, unstarted } of to.services.values())
    if (resourceOf(plugin, name) === input['resource'] && unstarted.has(plugin))
      to.world.violate('an interrupted command counts as done', `${name} on ${to.name}`);
}

function executorOf({ to, plugin, input }: Query) {
  return to.engine(plugin as PluginName).parts.executors.find(String(input['resource']));
}
