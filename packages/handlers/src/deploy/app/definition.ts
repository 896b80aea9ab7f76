// The options that travel with a release, in its `tserf.yaml`. See docs/reference/app-definition.md.

import {
  addressAsUrl,
  decodeText,
  formatGoDuration,
  type Provenance,
  parseOptionsFile,
} from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import { healthPathOf, withPort } from './health-path.js';
import { checkSchedules } from './job-schedules.js';
import { definitionFile, mainProcessOf, webProcess } from './names.js';
import {
  type AppOptions,
  defaultOptions,
  kindOf,
  type Layer,
  layerProblems,
  layerShape,
  type OptionProblem,
} from './options.js';
import { portsOf } from './ports.js';

/** The agent parses the file on its main thread, and the worst case takes quadratic time. */
export const definitionLimitBytes = 16 * 1_024;

/**
 * Whoever may deploy an app can run any code as the app's user, and must get nothing more. Only
 * options whose effect stays within the app's sandbox and its own rollouts belong here.
 */
export const definableOptions: readonly string[] = [
  'install',
  'build',
  'migrate',
  'run',
  'jobs',
  'env',
  'shared',
  'writable',
  'assets',
  'discard',
  'health',
  'health_timeout',
  'healthy_for',
  'drain',
  'overlap',
  'stop_timeout',
  'command_timeout',
] satisfies (keyof AppOptions)[];

/** The options of an app, whether or not a definition may set them. */
export const optionNames = Object.keys(layerShape);

/** A release must not keep the agent busy with its checks. */
const minCheckIntervalMs = 1_000;

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;

const onlyForNodes = "is not allowed here: set it in the app's entry in the nodes' configuration";

const pathOrCommand = 'must be a path, such as /up, or a command';

/** Refuses an address before the check's own schema suggests a URL, which is not allowed here. */
const healthSchema = z
  .unknown()
  .refine((check) => typeof check === 'object' || addressAsUrl(String(check)) === undefined, {
    error: pathOrCommand,
    abort: true,
  })
  .pipe(layerShape.health)
  .exactOptional();

const definitionSchema = z
  .strictObject({ ...layerShape, health: healthSchema })
  .superRefine((layer, context) => {
    const forbidden = [...forbiddenIn(layer), ...excessiveWaitsIn(layer)];
    for (const problem of forbidden.length > 0 ? forbidden : layerProblems(layer))
      context.addIssue({ code: 'custom', ...problem });
  });

/** A valid definition as it was written, which is the form in which it is recorded. */
export const writtenDefinitionSchema = z
  .record(z.string(), z.unknown())
  .refine((data) => definitionSchema.safeParse(data).success, `is not a valid ${definitionFile}`);

export type Definition = Readonly<z.output<typeof writtenDefinitionSchema>>;

/** @throws {TserfError | TextError} With the line of each problem. */
export async function parseDefinition(
  bytes: Uint8Array,
  origin: Provenance = 'submitted',
): Promise<Definition> {
  const text = decodeText(bytes, origin === 'stored' ? 'none' : 'by-parser');
  const schema = definitionSchema.superRefine((layer, context) =>
    checkSchedules(layer, context, origin),
  );
  return (await parseOptionsFile(definitionFile, text, schema, origin)) as Definition;
}

/**
 * Combines a node's entry with a release's definition. In the result, `run` has only the processes
 * of this node, and `health` has the app's port.
 *
 * @param assignedPort Applies unless the entry has a `port`.
 */
export function resolveOptions(
  entry: Layer,
  definition: Definition | undefined,
  assignedPort: number | undefined,
): AppOptions {
  const ports = portsOf(entry, assignedPort);
  if (kindOf(entry) !== 'run')
    return { ...defaultOptions, ...entry, ...ports, health: withPort(entry.health, ports.port) };
  const options = { ...defaultOptions, ...merged(entry, definition) };
  const all = Object.entries(options.run);
  const chosen = options.processes?.flatMap((wanted) => all.filter(([name]) => name === wanted));
  const run = Object.fromEntries(chosen ?? all);
  const { port, spare_port } = Object.hasOwn(run, webProcess) ? ports : {};
  const isAboutOtherNodes = !Object.hasOwn(run, mainProcessOf(Object.keys(options.run)));
  return {
    ...options,
    run,
    port,
    spare_port,
    health: withPort(isAboutOtherNodes ? entry.health : options.health, port),
  };
}

/** Returns why a definition and an entry that are valid by themselves don't work together. */
export function combinationProblem(
  entry: Layer,
  definition: Definition | undefined,
): string | undefined {
  const options = merged(entry, definition);
  const names = Object.keys(options.run);
  if (names.length === 0)
    return `there is nothing to run: add 'run' to the file ${definitionFile} at the top of the release`;
  const unknown = entry.processes?.find((name) => !names.includes(name));
  if (unknown !== undefined)
    return `this node's 'processes' lists ${unknown}, but the release has only ${names.join(', ')} (the node cannot run it until you change its entry and reload)`;
  const subject = entry.port === undefined ? "a path in 'health'" : "this node's 'port'";
  if (!names.includes(webProcess) && (entry.port ?? healthPathOf(options.health)) !== undefined)
    return `${subject} needs a process named ${webProcess}, but the release has only ${names.join(', ')}`;
  const [problem] = layerProblems(options);
  return (
    problem &&
    `${definitionFile} conflicts with this node's entry: '${problem.path.join('.')}' ${problem.message}`
  );
}

/** Describes an input of `install` that a release lacks. */
export function missingInputText(path: string): string {
  const hint = /[*?]/.test(path)
    ? 'patterns are not supported: list the files or their directory'
    : 'check its name, and .tserfignore';
  return `'install' has the input ${path}, which is not in the release (${hint})`;
}

/** Returns why a name is not that of a job or a process, including those of other nodes. */
export function processProblem(
  name: string,
  entry: Layer,
  definitions: readonly (Definition | undefined)[],
): string | undefined {
  if (kindOf(entry) !== 'run') return 'only apps that tserf runs have processes';
  const all = [undefined, ...definitions].map((definition) => merged(entry, definition));
  const names = new Set(all.flatMap(({ run, jobs }) => Object.keys({ ...run, ...jobs })));
  for (const step of ['install', 'build', 'migrate'] as const)
    if (all.some((options) => options[step] !== undefined)) names.add(step);
  if (names.has(name)) return undefined;
  return `the app has no process or job '${name}' (it has ${[...names].join(', ') || 'none yet'})`;
}

/** Lists the settings that differ, as the lines of a diff. It reveals no value of the entry. */
export function definitionDiff(
  before: Definition | undefined,
  after: Definition | undefined,
  entry: Layer,
  secretNames: readonly string[],
): string {
  const old = flattened(before);
  const next = flattened(after);
  const overrides = new Map([
    ...[...flattened(entry).keys()].map((name) => [name, "the node's entry"] as const),
    ...secretNames.map((name) => [`env.${name}`, 'a secret'] as const),
  ]);
  const names = new Set([...next.keys(), ...old.keys()]);
  const changed = [...names].filter((name) => old.get(name) !== next.get(name));
  const lines = changed.flatMap((name) => {
    const note = overrides.has(name) ? ` (no effect, because ${overrides.get(name)} sets it)` : '';
    const line = (mark: string, value: string | undefined) =>
      value === undefined ? [] : [`${mark}${name}: ${value}${note}`];
    return [...line('-', old.get(name)), ...line('+', next.get(name))];
  });
  return lines.join('\n');
}

/** The entry wins, name by name in the options that are maps. */
function merged(entry: Layer, definition: Definition = {}) {
  const defined = definitionSchema.parse(definition);
  return {
    ...defined,
    ...entry,
    run: { ...defined.run, ...entry.run },
    jobs: { ...defined.jobs, ...entry.jobs },
    env: { ...defined.env, ...entry.env },
  };
}

/** Returns the text of each setting that can be overridden by itself, such as `env.CURRENCY`. */
function flattened(layer: object = {}): Map<string, string> {
  const settings = Object.entries(layer).flatMap(([key, value]): [string, unknown][] => {
    if (!['run', 'jobs', 'env'].includes(key)) return [[key, value]];
    const byName = typeof value === 'string' ? { [webProcess]: value } : value;
    return Object.entries(byName).map(([name, each]) => [`${key}.${name}`, each]);
  });
  const textOf = (value: unknown) =>
    typeof value === 'string' && !value.includes('\n') ? value : JSON.stringify(value);
  return new Map(settings.map(([name, value]) => [name, textOf(value)]));
}

/**
 * A release must not keep operators from replacing it. Its `drain` and its check delay the next
 * deploy, nothing interrupts its migration, and its jobs outlast it.
 */
function* excessiveWaitsIn(layer: Layer): Generator<OptionProblem> {
  const waits = [
    { path: ['drain'], ms: layer.drain, limitMs: 10 * minuteMs },
    { path: ['command_timeout'], ms: layer.command_timeout, limitMs: hourMs },
    { path: ['health_timeout'], ms: layer.health_timeout, limitMs: hourMs },
    { path: ['healthy_for'], ms: layer.healthy_for, limitMs: hourMs },
    { path: ['health', 'timeout'], ms: layer.health?.timeout, limitMs: minuteMs },
  ];
  for (const [name, { timeout }] of Object.entries(layer.jobs ?? {}))
    waits.push({ path: ['jobs', name, 'timeout'], ms: timeout, limitMs: 24 * hourMs });
  for (const { path, ms = 0, limitMs } of waits) {
    const message = `must be at most ${formatGoDuration(limitMs)}, unless the node's entry sets it`;
    if (ms > limitMs) yield { path, message };
  }
}

function* forbiddenIn(layer: Layer): Generator<OptionProblem> {
  for (const key of Object.keys(layer))
    if (!definableOptions.includes(key)) yield { path: [key], message: onlyForNodes };
  const { health } = layer;
  if (health === undefined) return;
  // The agent itself makes the request, and would read the file in `ca`.
  if (health.command === undefined && healthPathOf(health) === undefined)
    yield { path: ['health'], message: pathOrCommand };
  if (health.ca !== undefined) yield { path: ['health', 'ca'], message: onlyForNodes };
  if (health.every < minCheckIntervalMs)
    yield { path: ['health', 'every'], message: 'must be at least 1s' };
}
