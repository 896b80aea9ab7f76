import { TserfError } from '@tserf/agent/plugin';
import { Liquid } from 'liquidjs';

/**
 * Templates come from other machines, so limit their size (characters), render time (milliseconds)
 * and allocations.
 */
const limits = { parseLimit: 1_000_000, renderLimit: 5_000, memoryLimit: 5_000_000 } as const;

const liquid = new Liquid({
  ...limits,
  strictFilters: true,
  ownPropertyOnly: true,
  // Without this, a template could include local files.
  templates: {},
});

/** Renders a Liquid template. Runs in a worker thread (`runJob`). */
export async function render(input: {
  readonly text: string;
  readonly variables: Readonly<Record<string, unknown>>;
}): Promise<string> {
  const { text, variables } = input;
  const template = liquid.parse(text);
  for (const name of await liquid.globalVariables(template))
    if (!Object.hasOwn(variables, name))
      throw new TserfError(
        'INVALID',
        `unknown variable '${name}' (available: ${Object.keys(variables).join(', ')})`,
      );
  return String(await liquid.render(template, variables));
}
