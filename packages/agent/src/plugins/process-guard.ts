import { AsyncLocalStorage } from 'node:async_hooks';
import { stackOf } from '../system/reason-of.js';

/** The active guards against `process.exit`. */
const guards = new Set<symbol>();
let exit = process.exit;

type ErrorListener = (error: unknown) => void;

/**
 * Who is told about an uncaught error in the current asynchronous context. It only exists in a
 * guarded process.
 */
let errorListeners: AsyncLocalStorage<ErrorListener> | undefined;

/**
 * Runs a plugin's code. In a guarded process, `listener` gets the uncaught errors of the timers,
 * sockets and promises that this code creates.
 */
export function withErrorListener<T>(listener: ErrorListener, work: () => T): T {
  return errorListeners === undefined ? work() : errorListeners.run(listener, work);
}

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
  errorListeners ??= new AsyncLocalStorage();
  const onError = (error: unknown) => {
    const listener = errorListeners?.getStore();
    if (listener !== undefined) return listener(error);
    for (const line of stackOf(error))
      logError(`agent: Uncaught error, probably in a plugin: ${line}`);
  };
  process.on('uncaughtException', onError);
  return forbidExit();
}
