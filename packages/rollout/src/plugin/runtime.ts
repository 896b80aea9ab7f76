import { randomUUID } from 'node:crypto';
import { basename, join } from 'node:path';
import {
  byCodePoint,
  type HandlerContext,
  memberSelector,
  onlyTserf,
  pause,
  problemText,
  readJson,
  reasonOf,
  within,
  writingTo,
  z,
} from '@tserf/agent/plugin';
import type { Payload, QueryEvent, SerfMember } from '@tserf/core';
import { FileTransfer } from '../content/file-transfer.js';
import type { SpecDraft } from '../coordinator/admission.js';
import type { Progress, RolloutRequest } from '../coordinator/rollout.js';
import { resourcesLimit } from '../desired-state/spec-store.js';
import { Engine } from '../engine/engine.js';
import { startMs } from '../executor/reconciler.js';
import type { RolloutHost } from '../host/host.js';
import {
  type Answer,
  answerSchema,
  type HistoryEntry,
  type Message,
  messageSchema,
  type ResourceState,
} from '../protocol/messages.js';
import type { RolloutCommand, SpecCommand, StatusReport } from '../protocol/requests.js';
import { readSpec, type Spec, type Version } from '../protocol/spec.js';
import { StateFiles } from './state-files.js';
import { viewOf } from './view.js';

/** How often the list of services to be watched is updated. */
const servicesMs = 1_000;

/** What the tag `down` calls the service of an app or a file. */
const serviceName = (resource: string) =>
  basename(resource)
    .replace(/[^\w.-]/g, '-')
    .slice(0, 64);

/** Nodes without the plugin never answer. */
const answerLimitMs = 3_000;

/** Asks live members, by default all, this one included. Resolves to the answers that came in time. */
type Ask = (message: Message, name?: string) => Promise<ReadonlyMap<string, Answer>>;

interface Options {
  /** The name of the plugin, such as `deploy`. It begins the names of its events. */
  readonly name: string;
  /**
   * The name of the queries between the members. Those for files have `-file` behind it. The plugin must pass both to `answer`.
   */
  readonly queryName: string;
  /** The name of the directory for sent files, and the size of the largest one. */
  readonly files: { readonly dir: string; readonly limitBytes: number };
  /** Default: the name of the plugin. */
  readonly action?: RolloutHost['action'];
  readonly resource: RolloutHost['resource'];
  readonly resources?: RolloutHost['resources'];
}

/** Connects the engine with the agent, for a plugin whose resources are changed by rollouts. */
export class RolloutPlugin {
  readonly engine: Engine;
  /** What specs refer to, sent between the members. */
  readonly files: FileTransfer;
  readonly #context: HandlerContext;
  readonly #ask: Ask;
  readonly #openedMs = performance.now();

  /** Call `rollouts.start()` when the resources are available. */
  static async open(
    context: HandlerContext<{ readonly unsigned: boolean }>,
    options: Options,
  ): Promise<RolloutPlugin> {
    const dir = join(context.dir, 'rollouts');
    const store = await StateFiles.open(dir);
    /** The resources that keep this node out of the load balancers. */
    const draining = new Set<string>();
    const ask = askerOf(context, options.queryName, (message) => engine.answer(message));
    const { log, signal } = context;
    const { resource, resources = () => [], action = () => options.name } = options;
    // A reload that removes the setting must not open this node before the plugin has stopped.
    let operators = context.operators;
    const currentOperators = () => {
      operators ??= context.operators;
      if (context.options.unsigned) return undefined;
      if (operators !== undefined) return operators;
      throw new Error("the agent needs the setting 'operators', or this plugin 'unsigned: true'");
    };
    currentOperators();
    const engine = await Engine.open({
      log,
      signal,
      resource,
      resources,
      action,
      saved: store.saved,
      get operators() {
        return currentOperators();
      },
      get self() {
        return context.self;
      },
      members: () => context.members(),
      async ask(name, message) {
        try {
          return (await ask(message, name)).get(name);
        } catch (error) {
          // A rollout must come to its end, even if a message cannot be sent.
          signal.throwIfAborted();
          return void log.warn(`cannot ask ${name}: ${reasonOf(error)}`);
        }
      },
      tellAll(message) {
        const targets = { filterTags: onlyTserf, timeoutMs: answerLimitMs };
        context
          .query(options.queryName, JSON.stringify(message), targets)
          .then((query) => query.close())
          .catch((error) => log.debug(`cannot tell the others: ${reasonOf(error)}`));
      },
      ended: (entry) => announce(context, options.name, entry),
      report: (problems) => context.problem(problemText(problems)),
      failure(name) {
        const service = context.services.list().find((each) => each.name === serviceName(name));
        return service?.state === 'down' ? `its service is down: ${service.reason}` : undefined;
      },
      clockMs: () => Date.now(),
      nowMs: () => performance.now(),
      async pause(ms) {
        await pause(ms, signal);
        signal.throwIfAborted();
      },
      random: () => Math.random(),
      newId: () => randomUUID(),
      write: (name, text) => writingTo(dir, store.write(name, text)),
      drain(name, isDraining) {
        draining[isDraining ? 'add' : 'delete'](name);
        return context.setTag('drain', draining.size > 0 ? 'true' : undefined);
      },
    });
    let isStart = true;
    const watch = setInterval(() => {
      const unused = new Set(context.services.list().map(({ name }) => name));
      for (const [resource, { check, every, failures, recoveries }] of engine.services) {
        const name = serviceName(resource);
        unused.delete(name);
        // What has just been installed was healthy. After a start of the agent, the first check decides.
        const options = {
          everyMs: every,
          timeoutMs: Infinity,
          failures,
          recoveries,
          assumeUp: !isStart,
        };
        context.services.watch(name, check, options);
      }
      for (const name of unused) context.services.remove(name);
      isStart = false;
    }, servicesMs);
    signal.addEventListener('abort', () => clearInterval(watch));
    const files = await FileTransfer.open(context, {
      dir: join(context.dir, options.files.dir),
      queryName: `${options.queryName}-file`,
      limitBytes: options.files.limitBytes,
      mayRead: (sha256, member) => mayRead(engine.specs, sha256, member),
    });
    return new RolloutPlugin(context, engine, files, ask);
  }

  private constructor(context: HandlerContext, engine: Engine, files: FileTransfer, ask: Ask) {
    this.engine = engine;
    this.files = files;
    this.#context = context;
    this.#ask = ask;
  }

  /** Resolves when no step runs. */
  async stop(): Promise<void> {
    await this.engine.idle();
  }

  /** Answers a query of another member, which may be anything. */
  async answer(query: QueryEvent): Promise<Payload> {
    if (query.name.endsWith('-file')) return this.files.answer(query);
    if (query.text === 'view') return JSON.stringify(await viewOf(this.engine));
    const message = readJson(messageSchema, query.text);
    if (message === undefined) return undefined;
    const answer = await this.engine.answer(message);
    return message.type === 'digest' ? undefined : JSON.stringify(answer);
  }

  /** The SHA-256 of the files that specs, or a rollback of them, need. */
  get neededFiles(): readonly string[] {
    const versions = this.engine.specs.flatMap((spec) => [spec, spec.before]);
    return versions.flatMap((version) => versionSha256(version) ?? []);
  }

  /** Begins a rollout to a new version, which continues in the background, or drafts its spec. `isKept`: the operator lacks the content. */
  spec(
    { resource, to, by, plan, version, isDraft }: SpecCommand,
    fetchContent: () => Promise<Spec['content']>,
    isKept = false,
  ): Promise<Progress | SpecDraft[]> {
    return this.#give({ resource, to, by, plan, version, fetchContent }, { isDraft, isKept });
  }

  /** The content of a version, if some node has it. */
  async find(resource: string, version: string): Promise<Spec['content']> {
    const answers = await this.#ask({ type: 'find', resource, version });
    return [...answers.values()].find(({ content }) => content !== undefined)?.content;
  }

  /**
   * Carries out a command of the command line. Resolves to the answer, which becomes JSON.
   *
   * @throws {Error} with a message for the operator
   */
  async run(command: RolloutCommand): Promise<unknown> {
    const { admission } = this.engine;
    switch (command.type) {
      case 'signing':
        return admission.rule(command.resource);
      case 'signed': {
        const requests = await Promise.all(command.specs.map((text) => admission.signed(text)));
        const change = requests.find(({ signed }) => signed.content !== undefined);
        return change ? this.engine.begin(change).progress : this.engine.forget(requests);
      }
      case 'rollback':
        return this.#give(admission.rollback(command), { isDraft: command.isDraft, isKept: true });
      case 'restart':
        return this.#restart(command);
      case 'progress':
        return this.engine.last(command.resource)?.progress;
      case 'status':
        await this.#awaitMembers();
        return this.status(command.resource);
      case 'unlock': {
        const before = await this.status(command.resource);
        await this.#ask({ type: 'unlock', resource: command.resource });
        return before;
      }
      case 'forget': {
        const requests = admission.forget(command);
        return command.isDraft
          ? Promise.all(requests.map((request) => admission.draft(request)))
          : this.engine.forget(requests);
      }
      case 'history': {
        const answers = [...(await this.#ask(command)).values()];
        const entries = answers.flatMap(({ history = [] }) => history);
        const byId = new Map(entries.map((entry) => [entry.id, entry]));
        return [...byId.values()].sort((one, other) => one.endedMs - other.endedMs);
      }
    }
  }

  /** An agent that has just started is alone, or takes the members of its snapshot for failed ones. */
  async #awaitMembers(): Promise<void> {
    const { members, signal } = this.#context;
    const isAlone = () => members().filter(({ status }) => status === 'alive').length < 2;
    while (performance.now() - this.#openedMs < startMs && isAlone() && !signal.aborted)
      await pause(100, signal);
  }

  async #give(
    request: RolloutRequest,
    { isDraft, isKept }: { isDraft: boolean | undefined; isKept: boolean },
  ) {
    if (!isDraft) return this.engine.begin(request).progress;
    const askOthers = async () => {
      const answers = await this.#ask({
        type: 'find',
        resource: request.resource,
        version: request.version,
      });
      return [...answers.values()].flatMap(({ specs = [] }) => specs);
    };
    return [await this.engine.admission.draft(request, isKept ? askOthers : undefined)];
  }

  async #restart(command: Extract<RolloutCommand, { type: 'restart' }>): Promise<Progress> {
    const { resource, by, rollout, coordinator } = command;
    const answers = await this.#ask({ type: 'tried', resource, rollout }, coordinator);
    const tried = readSpec(answers.get(coordinator)?.specs?.[0]);
    if (tried === undefined)
      throw new Error(`${coordinator} does not have this spec: repeat the command in a terminal`);
    const { to, plan, version, content, isRollback } = tried;
    const fetchContent = async () => content;
    return this.engine.begin({ resource, to, by, plan, version, isRollback, fetchContent })
      .progress;
  }

  /**
   * The state of one resource, or of all resources, on each node. Resources without any deploy are included. What a member should have is what this node
   * knows: one that has failed does not answer, and one that has just returned may not know it.
   */
  async status(resource?: string): Promise<StatusReport> {
    let answers = await this.#ask({ type: 'status', resource });
    // This node may be the one that has just returned. A member that hands out specs without end must not hold up the status.
    if (await within(answerLimitMs, this.engine.learnFrom(answers), false))
      answers = await this.#ask({ type: 'status', resource });
    const refusals = new Map<Spec | undefined, string | undefined>();
    for (const spec of this.engine.specs)
      if (spec.resource === (resource ?? spec.resource))
        refusals.set(spec, (await this.engine.verifier.verify(spec)).refusal);
    const states = new Map<string, Map<string, ResourceState>>();
    for (const [node, { resources = [] }] of answers)
      for (const state of resources)
        if (states.size < resourcesLimit || states.has(state.resource))
          states.set(state.resource, (states.get(state.resource) ?? new Map()).set(node, state));
    const stateOf = (name: string, member: SerfMember): StatusReport[number]['nodes'] => {
      const spec = this.engine.desiredFor(member, name);
      const desired = spec?.content && spec.version;
      const answer = states.get(name)?.get(member.name);
      if (answer === undefined)
        return member.status === 'failed' && desired !== undefined
          ? [{ name: member.name, desired, isCurrent: false, problem: 'this member has failed' }]
          : [];
      const { resource: _, ...state } = answer;
      const isCurrent = state.isCurrent && (desired ?? state.version) === state.version;
      const problem = state.problem ?? (isCurrent ? undefined : refusals.get(spec));
      return [
        { name: member.name, ...state, desired: desired ?? state.desired, isCurrent, problem },
      ];
    };
    const members = this.#context.members().toSorted((a, b) => byCodePoint(a.name, b.name));
    return [...states.keys()].sort(byCodePoint).map((name) => ({
      resource: name,
      nodes: members.flatMap((member) => stateOf(name, member)),
    }));
  }
}

/** Whether a member may have a file: it must be a target of a spec with this SHA-256. */
async function mayRead(specs: readonly Spec[], sha256: string, member: SerfMember) {
  for (const spec of specs)
    if (versionSha256(spec) === sha256 && (await memberSelector(spec.to))(member)) return true;
  return false;
}

const fileSchema = z.object({ content: z.object({ file: z.object({ sha256: z.string() }) }) });

/** The SHA-256 of the file of a version. */
export function versionSha256(version: Version | undefined): string | undefined {
  return fileSchema.safeParse(version).data?.content.file.sha256;
}

function askerOf(
  { query, log, self, members }: HandlerContext,
  queryName: string,
  answerSelf: (message: Message) => Promise<Answer>,
): Ask {
  return async (message, name) => {
    const isAsked = (member: SerfMember) =>
      member.status === 'alive' && (name === undefined || name === member.name);
    const names = members()
      .filter(isAsked)
      .map((member) => member.name);
    const answers = new Map<string, Answer>();
    if (names.includes(self.name)) answers.set(self.name, await answerSelf(message));
    const others = names.filter((each) => each !== self.name);
    if (others.length === 0) return answers;
    const targets = { filterNodes: others, filterTags: onlyTserf, isDirect: true };
    const options = { ...targets, timeoutMs: answerLimitMs };
    const asked = await query(queryName, JSON.stringify(message), options);
    for await (const { from, text } of asked.responses()) {
      const answer = readJson(answerSchema, text);
      if (answer === undefined)
        log.warn(`cannot read the answer of ${from}: it runs another version of tserf`);
      answers.set(from, answer ?? {});
    }
    return answers;
  };
}

/** Writes the result into the log, and tells the cluster by an event, such as `deploy-succeeded`. */
function announce(context: HandlerContext, name: string, entry: HistoryEntry): void {
  const { log, event } = context;
  const { action, resource, version, result, reason, nodes, by } = entry;
  const what =
    action === 'rollback' ? `rollback of ${resource} to ${version}` : `${resource} ${version}`;
  const count = nodes.length === 1 ? nodes[0] : `${nodes.length} nodes`;
  const where = nodes.length === 0 ? '' : ` on ${count}`;
  const text = `${what} ${result}${where} (${by})${reason === undefined ? '' : `: ${reason}`}`;
  log[result === 'succeeded' ? 'info' : 'error'](text);
  const outcome = result === 'succeeded' ? 'succeeded' : 'failed';
  context.count(outcome);
  // An event has little room.
  event(`${name}-${outcome}`, text.slice(0, 300)).catch((error) =>
    log.warn(`cannot send the event ${name}-${outcome}: ${reasonOf(error)}`),
  );
}
