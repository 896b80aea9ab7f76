import { relative } from 'node:path';
import { type Io, printLine, showText, showValue } from '@tserf/command';
import { onStopSignal } from '@tserf/command/experimental';
import { choosePaint, openScreen, type Paint, type Screen } from '@tserf/command/terminal';
import { errorText, pause } from '@tserf/core/internal';
import { DevCluster, type DevOptions, type StartDevAgent } from './cluster.js';
import { HOST } from './ports.js';
import type { DevControls, DevScenario } from './scenario.js';
import {
  commandLine,
  type DevLine,
  type DevState,
  formatLine,
  formatMembers,
  heading,
  introduction,
  renderScreen,
  shellSetup,
} from './screen-text.js';
import { SourceFiles } from './watch.js';

interface SessionOptions extends DevOptions {
  readonly isPlain: boolean;
  readonly scenario?: DevScenario | undefined;
}

const QUIT_KEYS: ReadonlySet<string> = new Set(['\x03', '\x04', 'q', 'Q']);

/** The screen is drawn at most this often, however fast a plugin logs. */
const FRAME_MS = 30;

/** Enough for the tallest terminal. */
const LINES_KEPT = 200;

/**
 * Runs a cluster and shows it full-screen, or as plain lines when the output is a pipe or a file.
 */
export class DevSession {
  readonly #options: SessionOptions;
  readonly #io: Io;
  readonly #paint: Paint;
  readonly #cluster: DevCluster;
  readonly #screen: Screen | undefined;
  readonly #startedAtMs = performance.now();
  readonly #end = new AbortController();
  #lines: DevLine[] = [];
  #nextFrame: NodeJS.Timeout | undefined;
  #hasStarted = false;
  /** The scenario's actions run in the order in which their keys were pressed. */
  #lastAction: Promise<unknown> = Promise.resolve();

  constructor(options: SessionOptions, startAgent: StartDevAgent, io: Io) {
    this.#options = options;
    this.#io = io;
    this.#paint = choosePaint(io);
    this.#cluster = new DevCluster(options, startAgent, {
      onLine: (what, details) => this.#addLine(what, details),
      onLog: (text) => this.#addLine('log', text),
      onExit: ({ spec }) => {
        this.#addLine('note', `${spec.name} has stopped`);
        // Without a keyboard, stopped agents cannot be restarted, so exit when none are left.
        if (this.#cluster.running.length === 0 && io.onKey === undefined) this.#end.abort();
      },
    });
    if (options.isPlain || io.stdout.isTTY !== true || io.onKey === undefined) return;
    this.#screen = openScreen(io, (size) => renderScreen(this.#state, size, this.#paint));
  }

  /** Runs the cluster until a key or signal stops it, and returns the exit code. */
  async run(): Promise<number> {
    const stopListening = this.#listen();
    const clock = setInterval(() => this.#screen?.redraw(), 500);
    try {
      const ended = pause(Number.POSITIVE_INFINITY, this.#end.signal);
      const failure = await Promise.race([this.#serve().catch(errorText), ended]);
      if (!failure) this.#addLine('note', 'stopping: the agents are leaving the cluster');
      this.#end.abort();
      await this.#cluster.close();
      this.#screen?.close();
      if (failure) printLine(this.#io.stderr, `Error starting the cluster: ${showText(failure)}`);
      else printLine(this.#io.stdout, 'The cluster has stopped.');
      return failure ? 1 : 0;
    } finally {
      clearInterval(clock);
      this.#screen?.close();
      stopListening();
    }
  }

  get #state(): DevState {
    const { source, dir, scenario } = this.#options;
    const { nodes, members } = this.#cluster;
    const upSeconds = (performance.now() - this.#startedAtMs) / 1_000;
    return { source, dir, scenario, nodes, members, lines: this.#lines, upSeconds };
  }

  /** Starts the agents, and restarts them whenever their files change. */
  async #serve(): Promise<void> {
    const { source, scenario } = this.#options;
    const { signal } = this.#end;
    this.#printPlain(heading(this.#state));
    this.#addLine('note', `starting the agents on ${HOST}`);
    // Look at the files before the agents load them, so that no change is missed.
    let files = await SourceFiles.find(source);
    await this.#cluster.start();
    if (signal.aborted) return;
    this.#hasStarted = true;
    this.#screen?.redraw();
    this.#printPlain(introduction(this.#state, this.#paint));
    if (scenario !== undefined) this.#act(scenario.start);
    for (;;) {
      const path = await files.changed(signal);
      if (path === undefined) return;
      files = await SourceFiles.find(source);
      this.#addLine('note', `${showValue(relative('.', path))} has changed`);
      await this.#restart();
    }
  }

  #restart(): Promise<void> {
    return this.#reportErrors(async () => {
      await this.#cluster.restart();
      const isUp = this.#cluster.running.length > 0;
      this.#addLine('note', isUp ? 'the agents have restarted' : 'no agent is running');
    });
  }

  /** Listens for signals and keys. Returns a function that removes the listeners. */
  #listen(): () => void {
    const ignoreSignals = onStopSignal(this.#io, () => this.#end.abort());
    const ignoreKeys = this.#io.onKey?.((key) => {
      if (QUIT_KEYS.has(key)) this.#end.abort();
      else if (this.#hasStarted) this.#onKey(key);
    });
    return () => {
      ignoreKeys?.();
      ignoreSignals();
    };
  }

  #onKey(key: string): void {
    const node = this.#cluster.nodes[Number(key) - 1];
    const action = this.#options.scenario?.actions[key];
    if (node !== undefined) void this.#reportErrors(() => this.#cluster.toggle(node));
    else if (key === 'r') void this.#restart();
    else if (action !== undefined) this.#act(action.run);
  }

  #act(action: (dev: DevControls) => Promise<void>): void {
    const cluster = this.#cluster;
    const controls: DevControls = {
      nodes: cluster.nodes,
      isFullScreen: this.#screen !== undefined,
      signal: this.#end.signal,
      shellSetup: shellSetup(this.#options.dir),
      members: () => cluster.members,
      commandLine: (command) => commandLine(command, cluster.nodes),
      toggle: (node) => cluster.toggle(node),
      print: (text) => this.#add({ text: showValue(text) }),
      printMembers: () => {
        for (const text of formatMembers(this.#state)) this.#add({ text });
      },
    };
    this.#lastAction = this.#lastAction.then(() => this.#reportErrors(() => action(controls)));
  }

  async #reportErrors(work: () => Promise<void>): Promise<void> {
    const { signal } = this.#end;
    try {
      if (!signal.aborted) await work();
    } catch (error) {
      if (signal.aborted) return;
      for (const line of showText(errorText(error)).split('\n'))
        this.#addLine('error', line.trim());
    }
  }

  #addLine(what: string, text: string): void {
    if (this.#options.scenario?.hides?.(what)) return;
    this.#add({ event: { time: new Date().toTimeString().slice(0, 8), what }, text });
  }

  #add(line: DevLine): void {
    this.#lines = [...this.#lines, line].slice(-LINES_KEPT);
    this.#printPlain(formatLine(line, this.#paint));
    this.#nextFrame ??= setTimeout(() => {
      this.#nextFrame = undefined;
      this.#screen?.redraw();
    }, FRAME_MS);
  }

  #printPlain(text: string): void {
    if (this.#screen === undefined) printLine(this.#io.stdout, text);
  }
}
