import type { HttpHost } from '@tserf/agent/http';
import { downServices } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import { pause, within } from '@tserf/core/internal';
import type { App, Entry, Node, Problem } from '../../api/schemas.js';
import type { Recorder } from '../timeline/recorder.js';
import { Apps } from './apps.js';
import { questions } from './questions.js';
import { Survey } from './survey.js';

const tickMs = 500;

/** Between two questions for loads and problems. */
const slowMs = 15_000;

/** Between two questions for apps: 2 seconds, and longer in a large cluster, where each question brings many answers. */
const quickMs = (members: number) => Math.max(2_000, members * 15);

/** How long the first answers may take. Nodes without a plugin never answer its question. */
const firstAnswersMs = 700;

/** How many nodes are asked directly at the same time. */
const directLimit = 100;

/** The whole cluster as this agent sees it. It asks the other nodes again and again, so it exists only while clients read it. */
export class ClusterView {
  /** Resolves when the first answers are there. */
  readonly complete: Promise<void>;
  isComplete = false;
  readonly #host: HttpHost;
  readonly #recorder: Recorder;
  readonly #kinds: readonly Apps[];
  readonly #machines;
  readonly #checks;
  readonly #reports;
  #coordinates = new Map<string, Node['coordinate']>();
  /** For each living member: the services that were down when it was asked last. */
  #asked = new Map<string, string>();
  readonly #dueMs = { quick: 0, slow: 0 };

  /** Calls `onUpdate` twice a second, until `signal` is aborted. */
  constructor(host: HttpHost, recorder: Recorder, onUpdate: () => void, signal: AbortSignal) {
    this.#host = host;
    this.#recorder = recorder;
    this.#kinds = [new Apps(host, 'app'), new Apps(host, 'file')];
    this.#machines = new Survey(host, questions.machine);
    this.#checks = new Survey(host, questions.checks);
    this.#reports = new Survey(host, questions.node);
    this.complete = this.#begin(signal);
    void this.complete.then(async () => {
      for (; !signal.aborted; await pause(tickMs, signal)) {
        this.#ask();
        await this.#update();
        onUpdate();
      }
    });
  }

  get apps(): App[] {
    return this.#kinds.flatMap(({ list }) => list);
  }

  /** The history of the releases, which the nodes keep themselves. */
  get entries(): Entry[] {
    return this.#kinds.flatMap(({ entries }) => entries);
  }

  get nodes(): Node[] {
    const problems = new Map<string, Problem[]>();
    for (const { name, nodes } of this.apps)
      for (const { name: node, problem: reason } of nodes)
        if (reason)
          problems.set(node, [...(problems.get(node) ?? []), { kind: 'app', name, reason }]);
    return this.#host.members().map((member) => this.#nodeOf(member, problems.get(member.name)));
  }

  /** Reads again what this node and the coordinators know of apps of one kind. */
  async refresh({ kind, rollout }: App): Promise<void> {
    const nodes = new Set([this.#host.local.name, ...(rollout ? [rollout.coordinator] : [])]);
    const reports = this.#kinds[kind === 'app' ? 0 : 1]?.reports;
    await reports?.ask([...nodes].filter((node) => this.#asked.has(node) && reports.of(node)));
    await this.#update();
  }

  async #begin(signal: AbortSignal): Promise<void> {
    this.#ask();
    await pause(firstAnswersMs, signal);
    await within(firstAnswersMs, Promise.all(this.#kinds.map((apps) => apps.fetchHistories())), []);
    await this.#update();
    this.isComplete = true;
  }

  async #update(): Promise<void> {
    for (const apps of this.#kinds) await apps.update();
  }

  /** Sends the questions that are due, and does not wait for answers. */
  #ask(): void {
    const living = this.#host.members().filter(({ status }) => status === 'alive');
    const everyMs = quickMs(living.length);
    const isQuickDue = this.#isDue('quick', everyMs);
    for (const apps of this.#kinds) {
      apps.reports.forgetOlder(3 * everyMs + slowMs);
      void (isQuickDue ? apps.reports.ask() : apps.follow());
      void apps.fetchHistories();
    }
    if (isQuickDue) void this.#readCoordinates();
    this.#askNodes(living, Math.max(slowMs, everyMs));
  }

  /** Asks all nodes from time to time, and at once those that have joined or whose services have changed. */
  #askNodes(living: readonly SerfMember[], everyMs: number): void {
    const isDue = this.#isDue('slow', everyMs);
    const now = new Map(living.map(({ name, tags }) => [name, downServices(tags).join()]));
    const names = [...now.keys()].filter(
      (name) => isDue || this.#asked.get(name) !== now.get(name),
    );
    this.#asked = now;
    for (const survey of [this.#machines, this.#reports, this.#checks])
      survey.forgetOlder(3 * everyMs);
    for (const survey of [this.#machines, this.#reports])
      void survey.ask(isDue ? undefined : names.slice(0, directLimit));
    void this.#checks.ask(names.filter((name) => now.get(name) !== '').slice(0, directLimit));
  }

  #isDue(round: 'quick' | 'slow', everyMs: number): boolean {
    const isDue = performance.now() >= this.#dueMs[round];
    if (isDue) this.#dueMs[round] = performance.now() + everyMs;
    return isDue;
  }

  async #readCoordinates(): Promise<void> {
    const microseconds = (seconds: number) => Number(seconds.toFixed(6));
    const reading = this.#host.members().map(async ({ name }) => {
      // It fails when coordinates are turned off.
      const exact = await this.#host.coordinate(name).catch(() => undefined);
      const coordinate = exact && {
        vec: exact.vec.map(microseconds),
        height: microseconds(exact.height),
        adjustment: microseconds(exact.adjustment),
      };
      return [name, coordinate] as const;
    });
    this.#coordinates = new Map(await Promise.all(reading));
  }

  #nodeOf(member: SerfMember, ofApps: readonly Problem[] = []): Node {
    const { name, address, port, tags } = member;
    const status = member.status === 'none' ? 'left' : member.status;
    const node = { name, address, port, status, tags, coordinate: this.#coordinates.get(name) };
    const since = this.#recorder.since(member);
    if (status !== 'alive') return { ...node, since, problems: [] };
    const report = this.#reports.of(name);
    const down = downServices(tags);
    const ofServices = down.map((service): Problem => {
      const check = this.#checks.of(name)?.find((each) => each.name === service);
      const { reason, since } = check?.state === 'down' ? check : ({} as Partial<Problem>);
      return { kind: 'service', name: service, reason, since };
    });
    const others = ofApps.filter((app) => !down.includes(app.name));
    // A plugin repeats the problems of its apps.
    const ofHandlers = (report?.problems ?? []).filter(
      ({ reason }) => !ofApps.some((app) => reason?.includes(app.name)),
    );
    return {
      ...node,
      since: Math.max(since ?? 0, report?.startedAt ?? 0) || undefined,
      ...this.#machines.of(name),
      problems: [...ofServices, ...others, ...ofHandlers],
    };
  }
}
