import { StepError } from '@tserf/rollout';
import type { AppContext } from './app.js';
import { webProcess } from './names.js';
import type { Runtime } from './runtime.js';
import type { Settings } from './settings.js';

/** @throws {StepError} If an app could not listen on the port of these settings. */
export async function assertPortIsFree(
  context: AppContext,
  { port, run = {} }: Settings,
  runtime: Runtime,
): Promise<void> {
  const remedy = `set 'port' in this node's entry for ${context.name} to a free one`;
  if (port === undefined) {
    if (Object.hasOwn(run, webProcess)) throw new StepError(`no port is left to assign: ${remedy}`);
    return;
  }
  const app = context.appsOnPort(port).find((name) => name !== context.name);
  if (app !== undefined) throw new StepError(`port ${port} is taken by the app ${app}: ${remedy}`);
  const holder = await runtime.portHolder?.(port);
  if (holder !== undefined)
    throw new StepError(`port ${port} is taken by ${holder}: stop that process, or ${remedy}`);
}
