import { type Envelope, specIdOf } from '../../../src/protocol/envelope.js';
import type { MessageReply } from '../../../src/protocol/messages.js';
import { versionOf } from '../../../src/protocol/spec.js';
import { second } from './clock.js';
import type { PluginName } from './machine.js';
import type { Query } from './network.js';
import { resourceOf } from './service.js';
import { serviceOf } from './wiretap.js';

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
  const plugin = query.plugin as PluginName;
  const service = serviceOf(query);
  if (input['type'] !== 'halt' || !service || !world.monitor.isChanging(service, plugin)) return;
  world.count('halt');
  const order = world.wiretap.lastOrder(service, plugin);
  if (order?.step !== 'apply') return;
  world.clock.after(second, () => {
    if (to.agent !== agent || world.wiretap.lastOrder(service, plugin) !== order) return;
    const executor = to.engine(plugin).parts.executors.find(String(input['resource']));
    if (executor?.phase?.startsWith('healthy so far'))
      world.violate('a halted step goes on', to.name);
  });
}

function checkCompletion(query: Query): void {
  const { world } = query.to;
  const { step, rollout, resource } = query.input;
  const plugin = query.plugin as PluginName;
  const service = serviceOf(query);
  if (step !== 'apply' || !service || world.monitor.isChanging(service, plugin)) return;
  const order = world.wiretap.lastOrder(service, plugin);
  if (order?.step !== 'apply' || resource !== resourceOf(plugin, service.name)) return;
  const { spec } = order.rollout;
  if (
    spec.id === rollout &&
    versionOf(spec) === service.installed[plugin] &&
    service.unstarted.has(plugin)
  )
    world.violate('an interrupted command counts as done', `${service}`);
}
