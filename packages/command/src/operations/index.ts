// `@tserf/command/operations`: long-running commands that report progress, clean up when
// interrupted, and audit.
export { checksResult, exitCodeOf, failOnFlag, findingTable, foundSomething } from './findings.js';
export { progressFlag, runOperation, stepJson, stepPrinter } from './operation.js';
