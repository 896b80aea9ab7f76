import type { DevScenario } from '../dev/scenario.js';
import { runProcess } from './process.js';

/**
 * Runs `tserf dev` as this process's main program, with a demo's own keys and columns, and sets the
 * exit code.
 *
 * @param flags They precede the arguments of this process.
 * @example
 * ```ts
 * import { runDev } from 'tserf';
 *
 * await runDev(['-config-file=agent.yaml'], {
 *   columns: {},
 *   actions: { m: { label: 'members', run: async (dev) => dev.printMembers() } },
 *   suggestions: [['status', 'check the cluster']],
 *   start: async (dev) => dev.print('Ready.'),
 * });
 * ```
 */
export async function runDev(flags: readonly string[], scenario: DevScenario): Promise<void> {
  const { devCommand } = await import('../commands/dev.js');
  await runProcess((args, io) => devCommand(scenario).run([...flags, ...args], { io }));
}
