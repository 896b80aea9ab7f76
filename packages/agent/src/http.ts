/**
 * The entry point `@tserf/agent/http`: the interface between an agent's HTTP listener and the app that it mounts. It does not load
 * the agent. See docs/reference/http.md, "Mount your own app".
 */

export type { Action as Permission } from './auth/permissions.js';
export type { HttpApp, HttpClient, HttpExchange, HttpHost, StartHttpApp } from './http/app.js';
export { closed, HttpError, sendJson } from './http/exchange.js';
export { downServices, downTag } from './node/tags/down-tag.js';
export { warningNames, warnTag } from './node/tags/warn-tag.js';
