import { join } from 'node:path';
import { after, readJson, type Timer } from '@tserf/core/internal';
import type { Agent } from '../node/agent.js';
import type { TimelineEntry } from '../node/timeline.js';
import type { NodeStatus } from '../status/node-status.js';
import type { ClusterStatus } from '../status/protocol.js';
import { dataDirOf } from '../system/data-dir.js';
import { reasonOf } from '../system/reason-of.js';
import { Recorder } from './recorder.js';
import { openIn, type RecordedStatus, statusChanges } from './status-changes.js';
import { TimelineFile } from './timeline-file.js';

/** How often the status is computed while it is unsettled, or an outage is within its grace period. */
const pendingMs = 2_000;

const reasonTimeoutMs = 2_000;

/** Keeps an agent's timeline on disk. It does nothing while nothing changes. */
export class Recording {
  readonly recorder: Recorder;
  readonly #agent: Agent;
  readonly #status: NodeStatus;
  /** What this node's plugins have added. */
  readonly #notes: TimelineFile;
  #restoring: Promise<void> | undefined;
  /** Undefined until the file has been read. */
  #recorded: RecordedStatus | undefined;
  #reading: Promise<void> | undefined;
  #recheck: Timer | undefined;

  constructor(agent: Agent, status: NodeStatus) {
    this.#agent = agent;
    this.#status = status;
    const dir = dataDirOf(agent.config);
    const host = { log: agent.log, warnUnreadable: agent.stateFiles.warn };
    const reasonFor = (service: string, node: string) => this.#reasonFor(service, node);
    this.recorder = new Recorder(dir, agent.local, { ...host, reasonFor });
    this.#notes = new TimelineFile(join(dir, 'plugin-timeline.jsonl'), host);
    agent.timeline.onEntry = (entry) => this.#notes.add(entry);
    agent.subscribe((event) => {
      if ('members' in event) this.recorder.record(event);
    });
    status.onStatus = (current) => this.#statusChanged(current);
  }

  /** The entries of this node's plugins, including those from before a restart. */
  async notes(): Promise<TimelineEntry[]> {
    this.#restoring ??= this.#restore();
    await this.#restoring;
    // The file may have been repaired by the next call.
    if (!this.#notes.isReadable) this.#restoring = undefined;
    return this.#agent.timeline.recent();
  }

  /** Whether the last attempt could read all files. */
  get isReadable(): boolean {
    return this.recorder.isReadable && this.#notes.isReadable;
  }

  async stop(): Promise<void> {
    this.#status.onStatus = undefined;
    this.#recheck?.cancel();
    await Promise.all([this.recorder.stop(), this.#notes.stop()]);
  }

  async #restore(): Promise<void> {
    // This needs zod.
    const { timelineEntrySchema } = await import('../node/timeline-protocol.js');
    const lines = await this.#notes.lines();
    this.#agent.timeline.restore(
      lines.flatMap((line) => readJson(timelineEntrySchema, line) ?? []),
    );
  }

  #statusChanged(status: ClusterStatus): void {
    // A node that leaves sees its own services go.
    if (this.#agent.leaving.aborted) return;
    this.#recheck?.cancel();
    if (this.#recorded === undefined) this.#reading ??= this.#readOpen();
    // Just after a start, other nodes only seem to be absent.
    const changes = this.#recorded && status.isSettled && statusChanges(this.#recorded, status);
    if (changes) {
      this.#recorded = changes.recorded;
      for (const entry of changes.entries) this.recorder.add(entry);
    }
    if (!changes || changes.isPending)
      this.#recheck = after(pendingMs, () => this.#status.refresh());
  }

  async #readOpen(): Promise<void> {
    const { nodeEntrySchema } = await import('./protocol.js');
    const lines = await this.recorder.nodeLines();
    this.#recorded = openIn(lines.flatMap((line) => readJson(nodeEntrySchema, line) ?? []));
    if (this.#status.onStatus !== undefined) this.#status.refresh();
  }

  async #reasonFor(service: string, node: string): Promise<string | undefined> {
    try {
      const { servicesQuery } = await import('../health/protocol.js');
      const options = { nodes: [node], timeoutMs: reasonTimeoutMs };
      const [reply] = await Array.fromAsync(this.#agent.ask(servicesQuery, {}, options));
      const found = reply?.status === 'ok' && reply.output.find(({ name }) => name === service);
      return found && found.state === 'down' ? found.reason : undefined;
    } catch (error) {
      this.#agent.log('DEBUG', `agent: Cannot ask why a service is down: ${reasonOf(error)}`);
      return undefined;
    }
  }
}
