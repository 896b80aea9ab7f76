/**
 * Runs a tserf command line inside a program.
 *
 * @experimental
 * @module
 */

export type { DevNode } from './dev/cluster.js';
export type { DevControls, DevScenario } from './dev/scenario.js';
export { listCommands, type MainOptions, main } from './main/main.js';
export { runDev } from './main/run-dev.js';
