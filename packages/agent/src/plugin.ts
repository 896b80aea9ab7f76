/**
 * The API for plugins, including the agent's copy of Zod. Start with `defineHandler` and
 * `defineProtocol`, and see docs/guides/writing-plugins.md.
 *
 * @example
 * ```ts
 * import { defineHandler, z } from '@tserf/agent/plugin';
 *
 * export default defineHandler({
 *   name: 'greeter',
 *   options: z.strictObject({ greeting: z.string().default('hello') }),
 *   on: ['member-join'],
 *   onMembers({ members }, { log, options }) {
 *     for (const { name } of members) log.info(`${options.greeting}, ${name}`);
 *   },
 * });
 * ```
 *
 * @module
 */

// Defining a plugin.

export type { MemberEvent, QueryEvent, SerfMember, UserEvent } from '@tserf/core';
export { z } from 'zod';
export { duration, durationOrZero } from './config/duration-schema.js';
export { localPath } from './config/path-schema.js';
export type { ScheduleEvent } from './node/events/event-pattern.js';
export type { JoinProvider } from './node/provider-address.js';
export type { TimelineNote } from './node/timeline.js';
export {
  defineHandler,
  type HandlerDefinition,
  type HandlerFunctions,
  type OptionsReview,
} from './plugins/define-handler.js';
export type { EventContext, HandlerContext, HandlerLog } from './plugins/handler-context.js';
export type { LoopOptions, Supervise } from './system/supervisor.js';
export { TserfError, type TserfErrorCode } from './system/tserf-error.js';

// Declared requests and queries.

export {
  type AskMembersOptions,
  type AskOptions,
  askMembers,
  CallError,
  type CallErrorCode,
  type CallSpec,
  defineProtocol,
  type InputOf,
  type MemberReplies,
  type OutputOf,
  outputsOf,
  type Protocol,
  type Reply,
  type Schema,
} from '@tserf/client';
export type { Call, CallFunctions } from './plugins/calls.js';
export { openEnum } from './system/open-enum.js';

// Member-to-member requests.

export type { IncomingRequest, RequestErrorCode } from '@tserf/core';
export { defineCall, RequestError, ResponderError } from '@tserf/core/internal';

// Services and nodes.

export type { CheckResult } from './health/check.js';
export type { ServiceStatus } from './health/protocol.js';
export type { ServiceCheck, Services, WatchOptions } from './health/services.js';
export { mayBeDown } from './node/tags/down-tag.js';
export { isDrained } from './node/tags/drain-tag.js';
export { publishedPorts } from './node/tags/ports-tag.js';
export { nodesWithPlugin, nodesWithService } from './status/find-nodes.js';
export type { ClusterStatus, InventoryNode } from './status/protocol.js';

// HTTP requests.

export { httpRequest } from './http-client/client.js';
export { HttpError, type HttpErrorCode } from './http-client/http-error.js';
export type { HttpRequestOptions, HttpResponse } from './http-client/types.js';
export { httpUrl } from './http-client/url-schema.js';
export { redactUrl } from './http-client/urls.js';

// State on disk.

export { listFormat, type StateFormat } from './state/format.js';
export type { StateDirectory } from './state/state-directory.js';
export { type StateFile, StateFileError, type StateFileErrorCode } from './state/state-file.js';

// Processes, threads, files and text.

export { printable, replaceFile, shellWord } from '@tserf/core/internal';
export {
  type CommandOptions,
  runCommand,
  ShellCommandError,
} from './system/processes/run-command.js';
export { type JobOptions, runJob } from './system/processes/run-job.js';
