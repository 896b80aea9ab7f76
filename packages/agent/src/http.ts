/**
 * The interface between an agent's HTTP listener and the app that it mounts. Importing it does not
 * load the agent. See docs/reference/http.md, "Mount your own app".
 *
 * @example
 * ```ts
 * import { type StartHttpApp, sendJson } from '@tserf/agent/http';
 *
 * export const startApp: StartHttpApp = (host) => ({
 *   async serve({ response }, client) {
 *     client.requirePermission('read');
 *     sendJson(response, { members: host.members().length });
 *   },
 * });
 * ```
 *
 * @experimental
 * @module
 */

export type { Action as Permission } from './auth/permissions.js';
export { detailsPermission, redactHandler, redactOutput } from './auth/redaction.js';
export type { HttpApp, HttpClient, HttpExchange, HttpHost, StartHttpApp } from './http/app.js';
export { closed, HttpStatusError, sendJson } from './http/exchange.js';
export { downServices, downTag, mayBeDown } from './node/tags/down-tag.js';
export { entryId } from './timeline/entry.js';
export { Recorder } from './timeline/recorder.js';
