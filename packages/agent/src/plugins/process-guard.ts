import { stackOf } from '../system/reason-of.js';

/** The active guards against `process.exit`. */
const guards = new Set<symbol>();
let exit = process.exit;

/**
 * Makes `process.exit` throw until the returned function is called and all other guards have been
 * released.
 */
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
 * Keeps plugins, which run in the agent's process, from terminating it. Uncaught errors, such as
 * those from timers or unawaited promises, are logged, and `process.exit` throws. An infinite loop
 * cannot be stopped here.
 *
 * Call the returned function after the agent has stopped to allow `process.exit` again. Uncaught
 * errors are still handled after that, because they would change the exit code.
 */
export function guardProcess(logError: (text: string) => void): () => void {
  const onError = (error: unknown) => {
    for (const line of stackOf(error))
      logError(`agent: Uncaught error, probably in a plugin: ${line}`);
  };
  process.on('uncaughtException', onError);
  return forbidExit();
}
