/**
 * Runs plugins in tests, with any test runner. Use `TestHandler` for a single instance without a
 * network, and `TestCluster` for real agents.
 *
 * @example
 * ```ts
 * import assert from 'node:assert/strict';
 * import { test } from 'node:test';
 * import { TestHandler } from '@tserf/agent/testing';
 * import counter from './counter.ts';
 *
 * test('starts counting at the configured number', async (t) => {
 *   const handler = await TestHandler.start(counter, { options: { first: 5 } });
 *   t.after(() => handler.stop());
 *   assert.equal(await handler.query('next'), '5');
 * });
 * ```
 *
 * @module
 */

export type { SentQuery } from './sent-queries.js';
export { TestCluster, type TestClusterOptions, type TestNodeOptions } from './test-cluster.js';
export { TestHandler } from './test-handler.js';
export type { TestHandlerOptions } from './test-handler-options.js';
export { testMember } from './test-member.js';
export type { TestNode } from './test-node.js';
export { type CommandFields, type Signing, TestOperator } from './test-operator.js';
export type { SentRequest, TestResponders } from './test-peers.js';
export type { TestInventoryNode } from './test-status.js';
export { waitFor } from './wait-for.js';
