import { reasonOf } from '@tserf/agent/experimental';
import type { HandlerLog } from '@tserf/agent/plugin';
import type { App } from '../app/life-cycle.js';
import { discardConsoleContainers } from '../container/console.js';
import { Docker } from '../container/docker.js';
import { discardConsoleUnits } from '../supervised/console.js';
import { AppUnits } from '../supervised/units.js';

const dockerLimitMs = 30_000;

/** Cleans up after the commands that were running when the agent was killed. Never rejects. */
export async function discardLeftovers(
  apps: ReadonlyMap<string, App>,
  log: HandlerLog,
): Promise<void> {
  const discard = async ([name, app]: readonly [string, App]) => {
    try {
      const runtimes = new Set(app.releases().map(({ location }) => location.runtime));
      if (runtimes.has('systemd')) await discardConsoleUnits(new AppUnits(name));
      if (runtimes.has('container'))
        await discardConsoleContainers(new Docker(dockerLimitMs), name);
    } catch (error) {
      log.warn(`${name}: cannot check for commands left over from "tserf run": ${reasonOf(error)}`);
    }
  };
  await Promise.all([...apps].map(discard));
}
