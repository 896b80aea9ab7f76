// Counts the crashes of a change. See docs/internals/protocol/rollouts.md, "Interrupted steps".
//
// A crash is any end of the agent or the plugin. It counts against the phase that was running, until
// the change ends or turns back. Leaving a phase in any other way neither adds to its count nor resets it.

/** These phases change something, and may be what has killed the agent. The others only wait. */
export const changingPhases = [
  'activate',
  'start',
  'stop',
  'companions',
  'spare',
  'switch',
  'withdraw',
] as const;

type ChangingPhase = (typeof changingPhases)[number];

/** An interrupted phase is due again, but may already have had an effect. */
export const phaseStates = ['due', 'running', 'interrupted'] as const;

export interface Interruptions {
  readonly phaseState: (typeof phaseStates)[number];
  readonly crashes: Readonly<Partial<Record<ChangingPhase, number>>>;
  /** How many of the restart markers on disk have already excused a crash. */
  readonly usedMarkers: number;
}

type InPhase = Interruptions & { readonly phase: string };

export const uninterrupted: Interruptions = { phaseState: 'due', crashes: {}, usedMarkers: 0 };

/** The commands of these phases may restart the agent on purpose. */
const restartingPhases = ['start', 'companions', 'withdraw'];

/** An interrupted command runs again once. */
const crashLimit = 2;

/** Returns the state to record before the phase is performed. */
export function begin<Change extends InPhase>(change: Change): Change {
  const usedMarkers = clearsMarkers(change) ? 0 : change.usedMarkers;
  return { ...change, phaseState: 'running', usedMarkers };
}

/** Whether the phase selects a version, after which each command may restart the agent once more. */
export function clearsMarkers({ phase }: InPhase): boolean {
  return phase === 'activate' || phase === 'switch';
}

/** Counts a crash, unless a command has announced it with a new restart marker. */
export function interrupt<Change extends InPhase>(change: Change, markers: number): Change {
  const { phase, phaseState, crashes, usedMarkers } = change;
  if (phaseState !== 'running') return change;
  const interrupted = { ...change, phaseState: 'interrupted' };
  if (!isChanging(phase)) return interrupted;
  if (restartingPhases.includes(phase) && markers > usedMarkers)
    return { ...interrupted, usedMarkers: usedMarkers + 1 };
  return { ...interrupted, crashes: { ...crashes, [phase]: (crashes[phase] ?? 0) + 1 } };
}

export function hasCrashedTooOften({ phase, crashes }: InPhase): boolean {
  return isChanging(phase) && (crashes[phase] ?? 0) >= crashLimit;
}

function isChanging(phase: string): phase is ChangingPhase {
  return changingPhases.some((each) => each === phase);
}
