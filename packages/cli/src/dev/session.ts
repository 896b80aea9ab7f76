import { type Io, printLine, showValue } from '@tserf/command';
import { onStopSignal, sortedByName } from '@tserf/command/experimental';
import { choosePaint, openScreen, type Paint, type Screen } from '@tserf/command/terminal';
import type { ClusterEvent } from '@tserf/core';
import { errorText, pause } from '@tserf/core/internal';
import { DevCluster, type DevOptions, type StartDevAgent } from './cluster.js';
import { HOST } from './ports.js';
import {
  type DevLine,
  dashboardLine,
  formatLine,
  introduction,
  renderScreen,
} from './screen-text.js';

const QUIT_KEYS: ReadonlySet<string> = new Set(['\x03', '\x04', 'q', 'Q']);

/**
 * npm may forward a duplicate SIGINT. A second Ctrl-C after this delay kills the process
 * immediately.
 */
const REPEATED_SIGNAL_MS = 500;

/** Enough for the tallest terminal. */
const LINES_KEPT = 200;

/**
 * Runs a cluster and shows it full-screen, or as plain lines when the output is a pipe or a file.
 */
export class DevSession {
  readonly #io: Io;
  readonly #paint: Paint;
  readonly #cluster: DevCluster;
  readonly #screen: Screen | undefined;
  readonly #startedAtMs = performance.now();
  readonly #end = new AbortController();
  #lines: DevLine[] = [];
  #hasStarted = false;

  constructor(
    { isPlain, ...options }: DevOptions & { readonly isPlain: boolean },
    startAgent: StartDevAgent,
    io: Io,
  ) {
    this.#io = io;
    this.#paint = choosePaint(io);
    this.#cluster = new DevCluster(options, startAgent, {
      onEvent: (event) => this.#addLine(event.type, detailsOf(event)),
      onLog: (text) => this.#addLine('log', text),
      onChange: () => this.#onChange(),
    });
    if (isPlain || io.stdout.isTTY !== true || io.onKey === undefined) return;
    this.#screen = openScreen(io, (size) => {
      const { nodes, members } = this.#cluster;
      const upSeconds = (performance.now() - this.#startedAtMs) / 1_000;
      const state = { nodes, members, lines: this.#lines, upSeconds };
      return renderScreen(state, io.env, size, this.#paint);
    });
  }

  /** Runs the cluster until a key or signal stops it, and returns the exit code. */
  async run(): Promise<number> {
    const stopListening = this.#listen();
    // Some membership changes emit no event, so redraw periodically.
    const clock = setInterval(() => this.#screen?.redraw(), 1_000);
    const { signal } = this.#end;
    try {
      if (this.#screen === undefined)
        printLine(this.#io.stdout, dashboardLine(this.#cluster.nodes));
      this.#addLine('note', `starting the agents on ${HOST}`);
      const starting = this.#cluster.startAll().then(() => this.#started(), errorText);
      const ended = pause(Number.POSITIVE_INFINITY, signal);
      const failure = await Promise.race([starting, ended]);
      if (failure === undefined) {
        await ended;
        this.#addLine('note', 'stopping: the agents are leaving the cluster');
      }
      await this.#cluster.stopAll();
      this.#screen?.close();
      if (failure === undefined) printLine(this.#io.stdout, 'The cluster has stopped.');
      else printLine(this.#io.stderr, `Error starting the cluster: ${failure}`);
      return failure === undefined ? 0 : 1;
    } finally {
      clearInterval(clock);
      this.#screen?.close();
      stopListening();
    }
  }

  #started(): undefined {
    this.#hasStarted = true;
    if (this.#screen !== undefined) return;
    const { stdout, env } = this.#io;
    printLine(stdout, introduction(this.#cluster, env, this.#paint));
  }

  /** Listens for signals and keys. Returns a function that removes the listeners. */
  #listen(): () => void {
    const ignoreSignals = onStopSignal(this.#io, () => end());
    const ignoreKeys = this.#io.onKey?.((key) => {
      if (QUIT_KEYS.has(key)) end();
      else if (/^[1-9]$/.test(key)) void this.#toggle(Number(key) - 1);
    });
    const end = () => {
      this.#end.abort();
      // From here on, Ctrl-C raises a signal again, which kills the process immediately.
      ignoreKeys?.();
      setTimeout(ignoreSignals, REPEATED_SIGNAL_MS).unref();
    };
    return () => {
      ignoreKeys?.();
      ignoreSignals();
    };
  }

  async #toggle(index: number): Promise<void> {
    const node = this.#cluster.nodes[index];
    if (node === undefined) return;
    const { name } = node.spec;
    this.#addLine('note', `${name} ${node.agent === undefined ? 'is starting' : 'is crashing'}`);
    try {
      await this.#cluster.toggle(node);
    } catch (error) {
      this.#addLine('error', `${name}: ${errorText(error)}`);
    }
  }

  #onChange(): void {
    this.#screen?.redraw();
    // Without a keyboard, stopped agents cannot be restarted, so exit when none are left.
    const allStopped = this.#hasStarted && this.#cluster.running.length === 0;
    if (allStopped && this.#io.onKey === undefined) this.#end.abort();
  }

  #addLine(what: string, details: string): void {
    const line = { time: new Date().toTimeString().slice(0, 8), what, details };
    this.#lines = [...this.#lines, line].slice(-LINES_KEPT);
    if (this.#screen === undefined) printLine(this.#io.stdout, formatLine(line, this.#paint));
    else this.#screen.redraw();
  }
}

/** Describes an event: its members, or its name and the start of its payload. */
function detailsOf(event: ClusterEvent): string {
  if (event.type !== 'user' && event.type !== 'query')
    return sortedByName(event.members)
      .map(({ name }) => showValue(name))
      .join(', ');
  const { name, text } = event;
  const shown = 60;
  return showValue(`${name} ${text.length > shown ? `${text.slice(0, shown)}…` : text}`.trimEnd());
}
