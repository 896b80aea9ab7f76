import type { MemberRecord } from '@tserf/client';
import type { DevNode } from './cluster.js';

/** What a demo adds to `tserf dev`. An error that it throws is shown, and the cluster keeps running. */
export interface DevScenario {
  /** More columns for the member list, by title. They are evaluated whenever the screen is drawn. */
  readonly columns: Readonly<Record<string, (node: DevNode) => string>>;
  /** By key. One action runs at a time. */
  readonly actions: Readonly<Record<string, DevAction>>;
  /** Replaces the suggested commands, as in `[['query hello', 'ask all nodes']]`. */
  readonly suggestions: readonly (readonly [command: string, effect: string])[];
  /** Whether to leave out a line. `what` is an event type, `log`, `note` or `error`. */
  hides?(what: string): boolean;
  /** Runs once the agents have started. */
  start(dev: DevControls): Promise<void>;
}

interface DevAction {
  readonly label: string;
  run(dev: DevControls): Promise<void>;
}

/** A running `tserf dev`, as a scenario sees it. */
export interface DevControls {
  readonly nodes: readonly DevNode[];
  /** If not, the output is plain lines. */
  readonly isFullScreen: boolean;
  /** Aborted when the user quits. */
  readonly signal: AbortSignal;
  /** The shell command that prepares another terminal for this cluster. */
  readonly shellSetup: string;
  members(): readonly MemberRecord[];
  /** Turns `members` into `tserf members`, with the address of a running agent if necessary. */
  commandLine(command: string): string;
  /** Crashes a running agent, or starts a stopped one. */
  toggle(node: DevNode): Promise<void>;
  /** Adds a line below the events. One that starts with `$ ` is shown as a command. */
  print(text: string): void;
  printMembers(): void;
}
