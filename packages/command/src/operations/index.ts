// `@tserf/command/operations`: helpers for long-running commands (progress reporting and cleanup on
// interrupt) and for audit commands.
export { checksResult, exitCodeOf, failOnFlag, findingTable, foundSomething } from './findings.js';
export { progressFlag, runOperation, stepJson, stepPrinter } from './operation.js';
