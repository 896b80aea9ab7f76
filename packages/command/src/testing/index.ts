/**
 * Runs commands in tests, without the CLI and with any test runner.
 *
 * @module
 */

export {
  type FakeAgent,
  type FakeAgentOptions,
  fakeAgent,
  fakeMember,
  fakePayload,
} from './fake-agent.js';
export { type CommandOutput, type InvokeOptions, invokeCommand } from './invoke.js';
export { nonSnakeCaseKeys } from './json-keys.js';
export { type Recording, recordIo, type TerminalOptions } from './record-io.js';
