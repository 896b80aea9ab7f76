import { Liquid } from 'liquidjs';

/** A template comes from another machine. In characters, milliseconds, and resources. */
const limits = { parseLimit: 1_000_000, renderLimit: 5_000, memoryLimit: 5_000_000 } as const;

const liquid = new Liquid({
  ...limits,
  strictFilters: true,
  ownPropertyOnly: true,
  // Without it, a template could include files of this machine.
  templates: {},
});

/** Fills in a Liquid template. Runs in a thread for long computations (`runJob`). */
export async function render(input: {
  readonly text: string;
  readonly variables: Readonly<Record<string, unknown>>;
}): Promise<string> {
  const { text, variables } = input;
  const template = liquid.parse(text);
  for (const name of await liquid.globalVariables(template))
    if (!Object.hasOwn(variables, name))
      throw new Error(
        `unknown variable '${name}' (there are: ${Object.keys(variables).join(', ')})`,
      );
  return String(await liquid.render(template, variables));
}
