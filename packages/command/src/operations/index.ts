/**
 * Helpers for long-running commands (progress reporting and cleanup on interrupt) and for audit
 * commands.
 *
 * @experimental
 * @module
 */

export { checksResult, exitCodeOf, failOnFlag, findingTable, foundSomething } from './findings.js';
export { progressFlag, runOperation, stepJson, stepPrinter } from './operation.js';
