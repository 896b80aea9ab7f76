/** The entry point `@tserf/agent/testing`: runs plugins in tests, with any test runner. */

export { type LeaseHost, LeaseTable } from '../leases/lease-table.js';
export type { SentQuery } from './sent-queries.js';
export { TestCluster, type TestClusterOptions, type TestNodeOptions } from './test-cluster.js';
export { TestHandler } from './test-handler.js';
export type { TestHandlerOptions } from './test-handler-options.js';
export { testMember } from './test-member.js';
export type { TestNode } from './test-node.js';
export { type CommandFields, type Signing, TestOperator } from './test-operator.js';
export type { SentRequest, TestResponders } from './test-peers.js';
export { waitFor } from './wait-for.js';
