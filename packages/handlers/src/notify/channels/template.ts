import { errorText } from '@tserf/agent/experimental';
import { TserfError, z } from '@tserf/agent/plugin';
import { Liquid } from 'liquidjs';
import type { Message } from './message.js';

const liquid = new Liquid({ ownPropertyOnly: true, strictFilters: true, templates: {} });

/**
 * Keeps a chat from reading text as Markdown, a mention such as `@channel`, or one of Slack's tags.
 * A backslash doesn't stop the last two, so they and entities get a zero-width space.
 */
liquid.registerFilter('escape_markdown', (text) =>
  String(text)
    .replace(/[\\*`~]|(?<=\])[([]|(?<![\p{L}\d])_|_(?![\p{L}\d])/gu, '\\$&')
    .replace(/(?<![\p{L}\d])@|<(?=\S)|&(?=#?\w+;)/gu, '$&\u200b'),
);

/** The variables available in templates. */
export interface Variables extends Message {
  /** The name of this node. */
  readonly node: string;
}

const names: readonly string[] = ['title', 'text', 'node'] satisfies (keyof Variables)[];

/** Recursively renders every string in a value. */
export function render(value: unknown, variables: Variables): unknown {
  return mapStrings(value, (text) => liquid.parseAndRenderSync(text, variables));
}

/** A string, or any JSON value, whose strings are templates. */
export const template = z.unknown().superRefine((value, context) => {
  try {
    mapStrings(value, (text) => {
      const unknown = liquid.globalVariablesSync(text).find((name) => !names.includes(name));
      if (unknown !== undefined)
        throw new TserfError(
          'INVALID',
          `unknown variable '${unknown}' (available: ${names.join(', ')})`,
        );
    });
  } catch (error) {
    context.addIssue(errorText(error));
  }
});

function mapStrings(value: unknown, map: (text: string) => unknown): unknown {
  if (typeof value === 'string') return map(value);
  if (Array.isArray(value)) return value.map((each) => mapStrings(each, map));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, each]) => [key, mapStrings(each, map)]),
  );
}
