/** The entry point `@tserf/agent/testing`: runs plugins in tests, with any test runner. */

export { TestHandler, type TestHandlerOptions, testMember } from './test-handler.js';
