/** The signals that an agent acts on. */
export type AgentSignal = 'SIGINT' | 'SIGTERM' | 'SIGHUP';

/** Serf's names for these signals (protocol/agent §10). */
export const signalWords: Readonly<Record<AgentSignal, string>> = {
  SIGINT: 'interrupt',
  SIGTERM: 'terminated',
  SIGHUP: 'hangup',
};

/**
 * These signals terminate a process by default. Serf ignores them, and so does the agent, so that
 * scripts that send them keep working.
 */
const ignoredSignals: readonly NodeJS.Signals[] = [
  'SIGUSR2',
  'SIGALRM',
  'SIGVTALRM',
  'SIGPROF',
  'SIGIO',
  'SIGPWR',
  'SIGXCPU',
];

/** A source of signals: `process`, or an event emitter in tests and embedding applications. */
export interface SignalSource {
  on(signal: NodeJS.Signals, listener: () => void): unknown;
  off(signal: NodeJS.Signals, listener: () => void): unknown;
}

/** Matches Serf's queue size. */
const queueLimit = 4;

/** Queues signals in order so that none is lost while the agent is handling another. */
export class SignalQueue {
  /** Called on SIGUSR1, which requests a metrics dump, as in Serf. */
  onMetricsRequest = (): void => {};
  readonly #source: SignalSource;
  readonly #listeners = new Map<NodeJS.Signals, () => void>();
  readonly #waiting: AgentSignal[] = [];
  #wake: (() => void) | undefined;
  #arrived: Promise<void> | undefined;

  constructor(source: SignalSource) {
    this.#source = source;
    for (const name of Object.keys(signalWords) as AgentSignal[]) {
      this.#listeners.set(name, () => this.#push(name));
    }
    // Windows reports a console that is being closed as SIGHUP, and Ctrl-Break as SIGBREAK.
    if (process.platform === 'win32')
      for (const name of ['SIGHUP', 'SIGBREAK'] as const)
        this.#listeners.set(name, () => this.#push('SIGINT'));
    // Without a listener, Node.js would open its inspector to every user on the machine.
    this.#listeners.set('SIGUSR1', () => this.onMetricsRequest());
    for (const name of ignoredSignals) this.#listeners.set(name, () => {});
    for (const [name, listener] of this.#listeners) source.on(name, listener);
  }

  /** Resolves when a signal is available from `take`. */
  arrived(): Promise<void> {
    this.#arrived ??= new Promise((resolve) => {
      this.#wake = resolve;
      if (this.#waiting.length > 0) resolve();
    });
    return this.#arrived;
  }

  /** Removes and returns the oldest signal, if there is one. */
  take(): AgentSignal | undefined {
    this.#arrived = undefined;
    return this.#waiting.shift();
  }

  close(): void {
    for (const [name, listener] of this.#listeners) this.#source.off(name, listener);
  }

  #push(signal: AgentSignal): void {
    if (this.#waiting.length < queueLimit) this.#waiting.push(signal);
    this.#wake?.();
  }
}
