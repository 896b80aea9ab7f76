import { TserfError } from '@tserf/agent/plugin';
import { Liquid, type Template, Token, UndefinedVariableError } from 'liquidjs';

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

/** A missing value is an error, unless it is tested, assigned, or given a default. */
const strict = new Liquid({ ...options, strictVariables: true, lenientIf: true });

// `where` and the like read a tag of every member, including those that lack it.
for (const name of ['where', 'reject', 'find', 'find_index', 'has', 'group_by']
  .flatMap((each) => [each, `${each}_exp`])
  .concat('map', 'sort', 'sort_natural', 'sum')) {
  const filter = strict.filters[name];
  if (typeof filter !== 'function') continue;
  strict.registerFilter(name, function* (...args) {
    this.context.strictVariables = false;
    const result: unknown = yield filter.apply(this, args);
    this.context.strictVariables = true;
    return result;
  });
}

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
export async function check({ text, variables }: TemplateInput): Promise<string> {
  const { self, members } = variables;
  return renderWith(strict, text, { self: guarded(self), members: members.map(guarded) }).catch(
    (cause) => {
      if (!(cause instanceof UndefinedVariableError)) throw cause;
      const advice =
        'check its spelling, or test for it, or add | default: ""; a tag with a character such as & counts as missing';
      throw new TserfError('INVALID', `${cause.message} (${advice})`, { cause });
    },
  );
}

/** The library asks whether a field exists before it reads it. */
function guarded(view: View): View {
  const checkField = (key: string | symbol) => {
    if (typeof key === 'symbol' || Object.hasOwn(view, key)) return;
    throw new TserfError(
      'INVALID',
      `a member has no '${key}' (available: ${Object.keys(view).join(', ')})`,
    );
  };
  return new Proxy(view, {
    has(target, key) {
      checkField(key);
      return Reflect.has(target, key);
    },
    getOwnPropertyDescriptor(target, key) {
      checkField(key);
      return Reflect.getOwnPropertyDescriptor(target, key);
    },
  });
}

async function renderWith(liquid: Liquid, text: string, variables: TemplateInput['variables']) {
  const template = liquid.parse(text);
  for (const name of globalNames(liquid, template))
    if (!Object.hasOwn(variables, name))
      throw new TserfError(
        'INVALID',
        `unknown variable '${name}' (available: ${Object.keys(variables).join(', ')})`,
      );
  return String(await liquid.render(template, variables));
}

/**
 * The library finds the line of each variable by counting from the start of the text, which takes
 * quadratic time. The lines are not needed here.
 */
function globalNames(liquid: Liquid, template: Template[]): string[] {
  const { getPosition } = Token.prototype;
  Token.prototype.getPosition = () => [1, 1];
  try {
    return liquid.globalVariablesSync(template);
  } finally {
    Token.prototype.getPosition = getPosition;
  }
}
