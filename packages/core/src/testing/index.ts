/**
 * Runs several real nodes in one process, on a network that a test can break. It works with any test
 * runner, and needs neither root nor fixed ports.
 *
 * @example
 * ```ts
 * import assert from 'node:assert/strict';
 * import { test } from 'node:test';
 * import { TestNetwork } from '@tserf/core/testing';
 *
 * test('a minority owns nothing', async () => {
 *   await using network = new TestNetwork();
 *   const a = await network.start({ node: 'a' });
 *   await network.start({ node: 'b' });
 *   await network.start({ node: 'c' });
 *   await network.partition(['a']);
 *   assert.equal(a.ownerOf('invoices', { quorum: 2 }), undefined);
 * });
 * ```
 *
 * @module
 */

export type { ResponseFilter } from './lost-responses.js';
export { type TestMemberOptions, TestNetwork } from './test-network.js';
