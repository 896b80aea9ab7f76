/**
 * Both ends of `-rpc-addr=ssh://…`, for `tserf relay`, `tserf dashboard` and `tserf setup`, and the
 * addresses that setup remembers. Other commands connect through `withAgent`.
 *
 * @experimental
 * @module
 */

export { isSshAddress, parseSshAddress, type SshAddress } from './address.js';
export { greetingLine } from './greeting.js';
export { forwardHttp, serveHttpRelay } from './http-relay.js';
export { sshArguments } from './open-relay.js';
export {
  clusterFile,
  type RememberedCluster,
  readRememberedCluster,
} from './remembered-cluster.js';
export { readRememberedServers, rememberServer, serversFile } from './remembered-servers.js';
