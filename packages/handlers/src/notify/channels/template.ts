import { errorText, z } from '@tserf/agent/plugin';
import { Liquid } from 'liquidjs';
import type { Message } from './message.js';

const liquid = new Liquid({ ownPropertyOnly: true, strictFilters: true, templates: {} });

/** What templates may use. */
export interface Variables extends Message {
  /** The name of this node. */
  readonly node: string;
}

const names: readonly string[] = ['title', 'text', 'node'] satisfies (keyof Variables)[];

/** Fills in all texts of a value, at any depth. */
export function render(value: unknown, variables: Variables): unknown {
  return mapTexts(value, (text) => liquid.parseAndRenderSync(text, variables));
}

/** A text, or any JSON, with templates in its texts. */
export const template = z.unknown().superRefine((value, context) => {
  try {
    mapTexts(value, (text) => {
      const unknown = liquid.globalVariablesSync(text).find((name) => !names.includes(name));
      if (unknown !== undefined)
        throw new Error(`unknown variable '${unknown}' (there are: ${names.join(', ')})`);
    });
  } catch (error) {
    context.addIssue(errorText(error));
  }
});

function mapTexts(value: unknown, map: (text: string) => unknown): unknown {
  if (typeof value === 'string') return map(value);
  if (Array.isArray(value)) return value.map((each) => mapTexts(each, map));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, mapTexts(each, map)]));
}
