import type { HttpHost } from '@tserf/agent/http';
import { within } from '@tserf/core/internal';
import type { State } from '../../api/schemas.js';
import { rolloutPlugins } from '../view/questions.js';
import type { Call } from './route.js';

const needs = {
  query: 'query',
  event: 'event',
  rollouts: 'plugin',
  stop: 'plugin',
  log: 'monitor',
} as const;

/** A plugin that hangs must not delay the state. */
const pluginMs = 200;

/** What a client need not try. It is only advice: each action is checked when it is requested. */
export async function refusalsOf({ host, client }: Call): Promise<State['refusals']> {
  const refused = Object.entries(needs).filter(
    ([, action]) => !client.hasPermissionForAnyName(action),
  );
  const rollouts = await within(pluginMs, rolloutRefusals(host), {});
  return {
    ...Object.fromEntries(refused.map(([what, action]) => [what, client.denial(action)])),
    ...rollouts,
  };
}

async function rolloutRefusals(host: HttpHost): Promise<State['refusals']> {
  const request = Buffer.from(JSON.stringify({ type: 'signing', resource: 'any' }));
  const asking = Object.values(rolloutPlugins).map(async (plugin) => {
    const rule = JSON.parse(new TextDecoder().decode(await host.request(plugin, request)));
    return rule?.signatures === 'require';
  });
  const answers = (await Promise.allSettled(asking)).filter((each) => each.status === 'fulfilled');
  const lack = 'This agent runs neither deploy nor config-push';
  if (answers.length === 0) return { rollouts: lack, stop: lack };
  // Stopping a rollout is no order.
  return answers.every(({ value }) => value)
    ? { rollouts: 'This needs the signature of an operator' }
    : {};
}
