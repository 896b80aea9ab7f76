/**
 * Runs a tserf command line inside a program.
 *
 * @experimental
 * @module
 */

export { listCommands, type MainOptions, main } from './main/main.js';
