import { memberEventTypes } from '@tserf/client/protocol';
import type { ClusterEvent } from '@tserf/core';
import { nearestWord } from '@tserf/core/internal';
import { agentPlugin, maintenancePlugin } from '../node/declared-queries.js';
import {
  eventForms,
  matchesEvent,
  parseEventPattern,
  patternMistake,
} from '../node/events/event-pattern.js';
import { type ProtocolShape, protocolShape, signedRoles } from './calls.js';
import type { HandlerDefinition, HandlerFunctions } from './define-handler.js';
import { platformsProblem } from './platforms.js';

const eventFunctions = ['onMembers', 'onUser', 'onQuery', 'onSchedule'] as const;
const functionNames = [...eventFunctions, 'reconfigure', 'onReload', 'onRetire', 'stop'] as const;
const definitionKeys = [
  'name',
  'options',
  'review',
  'checkState',
  'protocol',
  'on',
  'platforms',
  'privileged',
  'takesSignedCommands',
  'setup',
  ...functionNames,
];

/** A plain-data description of a plugin, which may be running in another thread. */
export interface PluginShape
  extends Pick<HandlerDefinition, 'name' | 'privileged' | 'takesSignedCommands'> {
  readonly on?: readonly string[] | undefined;
  readonly protocol: ProtocolShape;
  /**
   * The roles of all signed commands that the plugin accepts, in the format of
   * `takesSignedCommands.roles`.
   */
  readonly roles: readonly string[];
  readonly checksState: boolean;
  /** The plugin's notes about the options that it was loaded with. */
  readonly notes?: readonly string[] | undefined;
  /** Undefined until `setup` has run, because `setup` may return more functions. */
  readonly functions: readonly (keyof HandlerFunctions)[] | undefined;
}

/** @param functions The plugin's functions after `setup` has run. */
export function shapeOf(
  definition: HandlerDefinition,
  functions: HandlerFunctions | undefined = definition.setup ? undefined : definition,
): PluginShape {
  const { name, on, privileged, takesSignedCommands } = definition;
  return {
    name,
    on,
    privileged,
    takesSignedCommands,
    protocol: protocolShape(definition.protocol),
    roles: [...(takesSignedCommands?.roles ?? []), ...signedRoles(definition.protocol)],
    checksState: definition.checkState !== undefined,
    functions: functions && namesOf(functions),
  };
}

export function namesOf(functions: HandlerFunctions): (keyof HandlerFunctions)[] {
  return functionNames.filter((key) => functions[key]);
}

/**
 * Merges the functions from a plugin's definition and from its `setup` result. They are bound
 * because they may be methods.
 */
export function allFunctions(...sources: readonly HandlerFunctions[]): HandlerFunctions {
  const functions = sources.flatMap((source) =>
    functionNames.flatMap((key) => (source[key] ? [[key, source[key].bind(source)]] : [])),
  );
  return Object.fromEntries(functions);
}

/** Checks at runtime what the compiler checks for TypeScript plugins. Returns the first error. */
export function definitionProblem(definition: HandlerDefinition): string | undefined {
  const { name, options, on } = definition;
  const misspelled = misspelledKey(definition, definitionKeys);
  if (misspelled !== undefined) return misspelled;
  const starts = ['setup', ...eventFunctions] as const;
  if (starts.every((key) => typeof definition[key] !== 'function'))
    return `it must define at least one of the functions ${starts.join(', ')}`;
  if (typeof name !== 'string' || name === '') return "'name' is missing";
  if (options !== undefined && typeof options?.['~standard']?.validate !== 'function')
    return "'options' must be a schema, such as z.strictObject({ … })";
  const { takesSignedCommands } = definition;
  if (takesSignedCommands !== undefined && !Array.isArray(takesSignedCommands?.roles))
    return "'takesSignedCommands' must list its roles, such as { roles: ['backup.*'] }";
  const problem = platformsProblem(definition.platforms) ?? protocolProblem(definition);
  if (problem !== undefined) return problem;
  if (on === undefined) return undefined;
  if (!Array.isArray(on)) return "'on' must be a list of events";
  const reserved = on.find((event) => String(event).startsWith('query:_serf_'));
  if (reserved !== undefined)
    return `'${reserved}' in 'on' is reserved (for queries between plugins, declare a protocol)`;
  const [mistake] = on.flatMap((event) => patternMistake(String(event)) ?? []);
  if (mistake !== undefined) return `in 'on', ${mistake}`;
  const unknown = on.find((event) => parseEventPattern(String(event)) === undefined);
  if (unknown === undefined) return unhandledProblem(shapeOf(definition));
  const meant = nearestWord(String(unknown), eventForms.split(/, | or /));
  const hint = meant === undefined ? `expected ${eventForms}` : `did you mean '${meant}'?`;
  return `unknown event '${unknown}' in 'on' (${hint})`;
}

function protocolProblem(definition: HandlerDefinition): string | undefined {
  const { name, protocol, setup } = definition;
  if ('requests' in definition || 'queries' in definition)
    return "'requests' and 'queries' belong in the object that setup returns";
  if (protocol === undefined) return undefined;
  if (!Array.isArray(protocol?.traits)) return "'protocol' must be the result of defineProtocol";
  if (protocol.plugin !== name)
    return `its protocol is for the plugin '${protocol.plugin}', but its name is '${name}'`;
  if (name === agentPlugin || name === maintenancePlugin)
    return `the name '${name}' is reserved for the agent`;
  return setup ? undefined : 'it has a protocol, but no setup function to implement it';
}

/**
 * Validates the result of `setup`, in the same way that `definitionProblem` validates a definition.
 */
export function setupProblem(returned: object, shape: PluginShape): string | undefined {
  if (typeof returned === 'function')
    return 'setup returned a function (return an object instead, such as { stop() { … } })';
  return (
    misspelledKey(returned, [...functionNames, 'requests', 'queries']) ?? unhandledProblem(shape)
  );
}

function misspelledKey(given: object, known: readonly string[]): string | undefined {
  for (const key of Object.keys(given)) {
    const meant = known.includes(key) ? undefined : nearestWord(key, known);
    if (meant !== undefined) return `unknown key '${key}', did you mean '${meant}'?`;
  }
  return undefined;
}

function unhandledProblem(shape: PluginShape): string | undefined {
  const event = shape.on?.find((each) => missingFunction(shape, each) !== undefined);
  if (event === undefined) return undefined;
  return `'on' includes '${event}', but there is no ${missingFunction(shape, event)} function`;
}

/** Returns the events that a plugin handles unless the configuration overrides them. */
export function defaultEvents(shape: PluginShape): readonly string[] {
  const all = [...memberEventTypes, 'user', 'query'];
  return shape.on ?? all.filter((event) => missingFunction(shape, event) === undefined);
}

/** Whether an `on` element such as `user:deploy` matches the event. */
export function isOfPattern(event: ClusterEvent, element: string): boolean {
  const pattern = parseEventPattern(element);
  return pattern !== undefined && matchesEvent(pattern, event);
}

/**
 * Returns the name of the callback that a plugin lacks for a pattern such as `user:deploy`, or
 * undefined if the plugin has that callback.
 */
export function missingFunction({ functions }: PluginShape, pattern: string): string | undefined {
  const event = parseEventPattern(pattern)?.event;
  if (functions === undefined || event === undefined || event === '*') return undefined;
  const name = event === 'user' ? 'onUser' : event === 'query' ? 'onQuery' : 'onMembers';
  return functions.includes(name) ? undefined : name;
}
