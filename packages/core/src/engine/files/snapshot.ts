import { printable } from '../../common/printable.js';
import { after, type Timer, within } from '../../common/timer.js';
import { type Coordinate, origin } from '../../coordinates/coordinate.js';
import type { SerfOutput } from '../../serf/output.js';
import { Replay } from '../../serf/snapshot/replay.js';
import type { KnownPeer, RestoredState } from '../../serf/snapshot/restored-state.js';
import { type ClockTimes, SnapshotRecorder } from '../../serf/snapshot/snapshot-recorder.js';
import type { SnapshotState } from '../../serf/snapshot/snapshot-state.js';
import type { NodeMetrics } from '../../swim/node-metrics.js';
import type { LogLine } from '../log.js';
import { type SnapshotDisk, SnapshotFile } from './snapshot-file.js';
import { SnapshotWriter } from './snapshot-writer.js';

export interface SnapshotOptions {
  readonly path: string;
  /** This node's name. */
  readonly self: string;
  readonly rejoinAfterLeave: boolean;
}

/** The parts of a SerfNode that the snapshot reads. */
export interface Recorded {
  readonly metrics: NodeMetrics;
  readonly clocks: ClockTimes;
  coordinate(name: string): Coordinate | undefined;
}

/** `aliveLimit` equals the engine's member limit. */
const limits = { aliveLimit: 65_536, failedLimit: 8_192 } as const;

/**
 * How often to check for clock changes that happened without an event, such as through a push/pull.
 * Serf uses the same interval.
 */
const clockIntervalMs = 500;

/** Coordinates change slowly, and a stale one is still a good starting point. */
const coordinateIntervalMs = 600_000;

/** Timeout for the final write, so that a hung disk can't block shutdown. */
const closeMs = 1_000;

/**
 * A node's snapshot. Provides the state saved by the previous run and records all changes from now
 * on.
 */
export class Snapshot {
  readonly restored: RestoredState;
  /** The live members at the end of the previous run, including this node. */
  readonly previous: readonly KnownPeer[];
  readonly #self: string;
  readonly #recorder: SnapshotRecorder;
  readonly #writer: SnapshotWriter;
  readonly #log: BufferedLog;
  #node: Recorded | undefined;
  #tick: Timer | undefined;
  #coordinateMs = performance.now();
  #closing: Promise<void> | undefined;

  /** Reads the file, or creates it. Rejects with a SnapshotError. */
  static async open(options: SnapshotOptions): Promise<Snapshot> {
    const replay = new Replay({ ...limits, rejoinAfterLeave: options.rejoinAfterLeave });
    const file = await SnapshotFile.open(options.path, (line) => replay.line(line));
    const log = new BufferedLog();
    for (const line of replayLines(replay)) log.write(line);
    return new Snapshot(options.self, replay.state, file, log);
  }

  private constructor(self: string, state: SnapshotState, file: SnapshotFile, log: BufferedLog) {
    this.restored = state.restored(self);
    this.previous = state.alive();
    this.#self = self;
    this.#log = log;
    this.#recorder = new SnapshotRecorder(self, state);
    const measure = (name: DiskMetric, ms: number) => this.#node?.metrics.add(name, ms);
    this.#writer = new SnapshotWriter(measuredDisk(file, measure), state, (line) =>
      log.write(line),
    );
  }

  /** Starts recording `node`, and flushes the log lines buffered during `open` to `log`. */
  follow(node: Recorded, log: (line: LogLine) => void): void {
    this.#node = node;
    this.#observe(node.metrics);
    this.#log.release(log);
    this.#scheduleTick();
  }

  record(outputs: readonly SerfOutput[]): void {
    let isEvent = false;
    for (const output of outputs) {
      if (output.type === 'event') isEvent = true;
      else if (output.type !== 'peerForgotten') continue;
      this.#writer.write(this.#recorder.recordsFor(output));
    }
    if (isEvent) this.#writeClocks();
  }

  /** Called before the node sends its leave. */
  leave(): void {
    this.#writeClocks();
    this.#writer.writeThrough(this.#recorder.leave());
    this.#writeClocks();
  }

  #observe(metrics: NodeMetrics): void {
    const writer = this.#writer;
    metrics.observe('snapshot_bytes', () => writer.sizeBytes);
    metrics.observe('snapshot_lines', () => writer.counters.lines);
    metrics.observe('snapshot_compactions', () => writer.counters.compactions);
    metrics.observe('snapshot_errors', () => writer.counters.errors);
    metrics.observe('snapshot_unwritable_names', () => writer.counters.unwritable);
  }

  /** Writes the remaining records. Resolves within a second, even if writing fails. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#tick?.cancel();
    this.#writeClocks();
    this.#writeCoordinate();
    await within(closeMs, this.#writer.close(), undefined);
  }

  #scheduleTick(): void {
    this.#tick = after(clockIntervalMs, () => {
      this.#writeClocks();
      if (performance.now() - this.#coordinateMs >= coordinateIntervalMs) this.#writeCoordinate();
      this.#scheduleTick();
    });
  }

  #writeClocks(): void {
    if (this.#node !== undefined) this.#writer.write(this.#recorder.clocks(this.#node.clocks));
  }

  #writeCoordinate(): void {
    this.#coordinateMs = performance.now();
    const coordinate = this.#node?.coordinate(this.#self);
    // Every node starts at the origin, so that coordinate isn't worth saving.
    if (coordinate !== undefined && coordinate !== origin)
      this.#writer.write(this.#recorder.coordinate(coordinate));
  }
}

type DiskMetric = 'serf.snapshot.appendLine' | 'serf.snapshot.compact';

/** Wraps a disk to measure the duration of its writes. */
function measuredDisk(
  disk: SnapshotDisk,
  measure: (name: DiskMetric, ms: number) => void,
): SnapshotDisk {
  const timed = async (name: DiskMetric, work: Promise<void>): Promise<void> => {
    const startMs = performance.now();
    await work;
    measure(name, performance.now() - startMs);
  };
  return {
    get sizeBytes() {
      return disk.sizeBytes;
    },
    append: (text) => timed('serf.snapshot.appendLine', disk.append(text)),
    replace: (text) => timed('serf.snapshot.compact', disk.replace(text)),
    sync: () => disk.sync(),
    close: () => disk.close(),
  };
}

/** Buffers log lines until a log is available. */
class BufferedLog {
  #held: LogLine[] = [];
  #log: ((line: LogLine) => void) | undefined;

  write(line: LogLine): void {
    if (this.#log === undefined) this.#held.push(line);
    else this.#log(line);
  }

  release(log: (line: LogLine) => void): void {
    this.#log = log;
    for (const line of this.#held) log(line);
    this.#held = [];
  }
}

function replayLines(replay: Replay): LogLine[] {
  const lines: LogLine[] = [];
  if (replay.hasIgnoredLeave) {
    lines.push({ level: 'INFO', text: 'serf: Ignoring previous leave in snapshot' });
  }
  if (replay.firstUnknown !== undefined) {
    const more = replay.unknownLines - 1;
    const note = more === 0 ? '' : ` (and ${more} more like it)`;
    const text = `serf: Unrecognized snapshot line: ${printable(replay.firstUnknown)}${note}`;
    lines.push({ level: 'WARN', text });
  }
  return lines;
}
