/** What kind of problem ended an operation. The command line has an exit code for each. */
export type OperationErrorCode =
  /** Docker or AWS does not respond, or does not accept this user. */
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

/** An operation on another system, such as Docker or AWS, that has failed. The message is complete without the cause. */
export class OperationError extends Error {
  override readonly name = 'OperationError';
  readonly code: OperationErrorCode;
  /** What a person can do about it. */
  readonly remedy: string | undefined;
  /** The service's own code, such as `InvalidInstanceID.NotFound`; `undefined` if no service has answered. */
  readonly serviceCode: string | undefined;
  /** The names or IDs of what the operation had created and has removed again. */
  readonly rolledBack: readonly string[];
  /** The names or IDs of what it had created and has not removed. */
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

/** Unlike `instanceof`, this also recognizes errors of packages with another copy of the class: bundles have their own. */
export function isOperationError(error: unknown): error is OperationError {
  return error instanceof Error && error.name === 'OperationError';
}

/** Ends an operation whose signal is aborted. */
export function refuseAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw new OperationError('ABORTED', 'interrupted');
}

/** One step of a longer operation. It is reported when it begins, and again when it is done. */
export interface Step {
  /** A verb, such as `create`. */
  readonly name: string;
  /** What the step is about, such as a container or a cluster. */
  readonly subject: string;
  /** What the step has resulted in, such as an ID or an address. */
  readonly detail?: string | undefined;
  /** `undefined` when the step begins. */
  readonly tookMs: number | undefined;
  /** From 1, in the order in which steps end; absent if their `total` is not known beforehand. */
  readonly index?: number;
  readonly total?: number;
}

export interface OperationOptions {
  /** Ends the operation early. What it has created by then is removed again. */
  readonly signal?: AbortSignal | undefined;
  readonly onStep?: ((step: Step) => void) | undefined;
}

/**
 * Numbers the steps of an operation, of which `done` have ended already. If it is part of another one with numbers, those of the
 * other one count.
 */
export function numberSteps<T extends OperationOptions>(options: T, total: number, done = 0): T {
  const { onStep } = options;
  // A single step needs no number.
  if (onStep === undefined || total < 2) return options;
  let ended = done;
  const report = (step: Step) => {
    onStep({ ...step, index: ended + 1, total });
    if (step.tookMs !== undefined) ended += 1;
  };
  return { ...options, onStep: report };
}

/** Does one step and reports it. A text that `task` resolves to is the detail. */
export async function doStep<T>(
  { onStep, signal }: OperationOptions,
  name: string,
  subject: string,
  task: () => Promise<T>,
): Promise<T> {
  refuseAborted(signal);
  onStep?.({ name, subject, tookMs: undefined });
  const startedMs = performance.now();
  const result = await task();
  const tookMs = Math.round(performance.now() - startedMs);
  onStep?.({ name, subject, detail: typeof result === 'string' ? result : undefined, tookMs });
  return result;
}
