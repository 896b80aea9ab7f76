import { TserfError } from '@tserf/agent/plugin';
import { Liquid } from 'liquidjs';

/**
 * Templates come from other machines, so limit their size (characters), render time (milliseconds)
 * and allocations.
 */
export const templateLimits = {
  parseLimit: 1_000_000,
  renderLimit: 5_000,
  memoryLimit: 5_000_000,
} as const;

const options = {
  ...templateLimits,
  strictFilters: true,
  ownPropertyOnly: true,
  // Without this, a template could include local files.
  templates: {},
};

const lenient = new Liquid(options);

const strict = new Liquid({
  ...options,
  outputEscape(value) {
    if (value !== undefined) return '';
    throw new TserfError(
      'INVALID',
      'this would print nothing: check its spelling, or add a default, as in {{ m.tags.zone | default: "" }}',
    );
  },
});

/** A member as a template sees it. */
interface View {
  readonly name: string;
  readonly host: string;
  readonly tags: Readonly<Record<string, string>>;
}

export interface TemplateInput {
  readonly text: string;
  readonly variables: { readonly self: View; readonly members: readonly View[] };
}

/** Renders a Liquid template. Like `check`, it runs in a worker thread (`runJob`). */
export function render({ text, variables }: TemplateInput): Promise<string> {
  return renderWith(lenient, text, variables);
}

/** Rejects if the template prints a missing value, or uses a field that no member can have. */
export async function check({
  text,
  variables: { self, members },
}: TemplateInput): Promise<string> {
  return renderWith(strict, text, { self: guarded(self), members: members.map(guarded) });
}

/** With `ownPropertyOnly`, the library asks whether a field exists before it reads it. */
function guarded(view: View): View {
  return new Proxy(view, {
    getOwnPropertyDescriptor(target, key) {
      if (Object.hasOwn(target, key)) return Reflect.getOwnPropertyDescriptor(target, key);
      const fields = Object.keys(target).join(', ');
      throw new TserfError('INVALID', `a member has no '${String(key)}' (available: ${fields})`);
    },
  });
}

async function renderWith(liquid: Liquid, text: string, variables: TemplateInput['variables']) {
  const template = liquid.parse(text);
  for (const name of await liquid.globalVariables(template))
    if (!Object.hasOwn(variables, name))
      throw new TserfError(
        'INVALID',
        `unknown variable '${name}' (available: ${Object.keys(variables).join(', ')})`,
      );
  return String(await liquid.render(template, variables));
}
