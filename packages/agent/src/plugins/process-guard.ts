import { stackOf } from '../system/reason-of.js';

/** Those that forbid it at present. */
const guards = new Set<symbol>();
let exit = process.exit;

/** Makes `process.exit` throw until the returned function is called, and until all others that forbid it allow it, too. */
export function forbidExit(): () => void {
  const guard = Symbol('guard');
  if (guards.size === 0) {
    exit = process.exit;
    process.exit = () => {
      throw new Error('a plugin must not call process.exit (throw an Error instead)');
    };
  }
  guards.add(guard);
  return () => {
    if (guards.delete(guard) && guards.size === 0) process.exit = exit;
  };
}

/**
 * Plugins run in the process of the agent. This keeps them from ending it: an error that a plugin throws outside of its functions (in a
 * timer, or in a promise that it does not await) is logged, and `process.exit` throws. An endless loop cannot be stopped here.
 *
 * The returned function allows `process.exit` again when the agent has ended. Errors are still caught then, because they would change
 * the exit code.
 */
export function guardProcess(logError: (text: string) => void): () => void {
  const onError = (error: unknown) => {
    for (const line of stackOf(error))
      logError(`agent: Uncaught error, probably in a plugin: ${line}`);
  };
  process.on('uncaughtException', onError);
  return forbidExit();
}
