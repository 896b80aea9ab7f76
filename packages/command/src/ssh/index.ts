// `@tserf/command/ssh`: both ends of `-rpc-addr=ssh://…`, for `tserf relay` and `tserf dashboard`.
// Other commands get SSH support through `withAgent`.
export { isSshAddress, type SshAddress } from './address.js';
export { greetingLine } from './greeting.js';
export { forwardHttp, serveHttpRelay } from './http-relay.js';
