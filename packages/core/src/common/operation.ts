/** Why an operation failed. The CLI maps each code to an exit code. */
export type OperationErrorCode =
  /** Docker or AWS is not responding, or denied access to this user. */
  | 'UNREACHABLE'
  /** The named resource does not exist. */
  | 'NOT_FOUND'
  /** The name or the addresses are taken, or an existing resource has different settings. */
  | 'CONFLICT'
  /** The operation did not finish in time. */
  | 'TIMEOUT'
  /** The operation was interrupted. */
  | 'ABORTED'
  /** An argument is invalid. */
  | 'INVALID'
  /** The operation failed for another reason. */
  | 'FAILED';

export interface OperationErrorOptions extends ErrorOptions {
  readonly remedy?: string | undefined;
  readonly serviceCode?: string | undefined;
  readonly rolledBack?: readonly string[];
  readonly left?: readonly string[];
}

/**
 * A failed operation on an external system, such as Docker or AWS. The message is self-contained,
 * so there is no need to print the cause.
 */
export class OperationError extends Error {
  override readonly name = 'OperationError';
  readonly code: OperationErrorCode;
  /** How the user can fix the problem. */
  readonly remedy: string | undefined;
  /**
   * The service's own error code, such as `InvalidInstanceID.NotFound`, or `undefined` if the
   * service didn't respond.
   */
  readonly serviceCode: string | undefined;
  /** Names or IDs of the resources that the operation created and then rolled back. */
  readonly rolledBack: readonly string[];
  /** Names or IDs of the resources that the operation created and left behind. */
  readonly left: readonly string[];

  constructor(code: OperationErrorCode, message: string, options: OperationErrorOptions = {}) {
    super(message, options);
    this.code = code;
    this.remedy = options.remedy;
    this.serviceCode = options.serviceCode;
    this.rolledBack = options.rolledBack ?? [];
    this.left = options.left ?? [];
  }
}

/** Unlike `instanceof`, this works across bundles, each of which has its own copy of the class. */
export function isOperationError(error: unknown): error is OperationError {
  return error instanceof Error && error.name === 'OperationError';
}

/** Throws an `ABORTED` error if the signal is aborted. */
export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw new OperationError('ABORTED', 'interrupted');
}

/**
 * One step of a long-running operation. It is reported once when it starts and again when it
 * finishes.
 */
export interface Step {
  /** A verb, such as `create`. */
  readonly name: string;
  /** What the step acts on, such as a container or a cluster. */
  readonly subject: string;
  /** The result of the step, such as an ID or an address. */
  readonly detail?: string | undefined;
  /** The duration in milliseconds, or `undefined` if the step has just started. */
  readonly tookMs: number | undefined;
  /**
   * The step's number, starting at 1, in order of completion. Absent if `total` isn't known in
   * advance.
   */
  readonly index?: number;
  readonly total?: number;
}

export interface OperationOptions {
  /** Aborts the operation and rolls back what it has created so far. */
  readonly signal?: AbortSignal | undefined;
  readonly onStep?: ((step: Step) => void) | undefined;
}

/**
 * Numbers the steps of an operation. `done` is the number of steps that have already finished. If
 * operations are nested, the outer numbering takes precedence.
 */
export function numberSteps<T extends OperationOptions>(options: T, total: number, done = 0): T {
  const { onStep } = options;
  // A single step needs no number.
  if (onStep === undefined || total < 2) return options;
  let finished = done;
  const report = (step: Step) => {
    onStep({ ...step, index: finished + 1, total });
    if (step.tookMs !== undefined) finished += 1;
  };
  return { ...options, onStep: report };
}

/**
 * Runs one step and reports its progress. If `task` resolves to a string, that becomes the step's
 * `detail`.
 */
export async function doStep<T>(
  { onStep, signal }: OperationOptions,
  name: string,
  subject: string,
  task: () => Promise<T>,
): Promise<T> {
  throwIfAborted(signal);
  onStep?.({ name, subject, tookMs: undefined });
  const startedMs = performance.now();
  const result = await task();
  const tookMs = Math.round(performance.now() - startedMs);
  onStep?.({ name, subject, detail: typeof result === 'string' ? result : undefined, tookMs });
  return result;
}
