import { badValue, type Problems } from '../config/config-error.js';
import type { RpcSettings } from './settings.js';

export function* rpcProblems({ rpc_socket }: RpcSettings, isForOtherHost: boolean): Problems {
  if (!rpc_socket || isForOtherHost || process.platform !== 'win32') return;
  yield badValue(
    ['rpc_socket'],
    "'rpc_socket' is not available on Windows (remove the setting: the user that runs the agent does not need a socket, and other users can use 'tokens')",
  );
}
