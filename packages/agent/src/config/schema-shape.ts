// What a Zod schema expects at a path. The schemas of other libraries reveal nothing.

/** The parts of a Zod schema's definition that lead to other schemas. */
export interface Definition {
  readonly type?: string;
  readonly shape?: Readonly<Record<string, object>>;
  readonly valueType?: object;
  readonly element?: object;
  readonly catchall?: object;
  readonly items?: readonly object[];
  readonly rest?: object | null;
  readonly checks?: readonly object[];
  readonly innerType?: object;
  readonly in?: object;
  readonly out?: object;
  readonly options?: readonly object[];
}

/** Unwraps a schema to the forms that a value can have. */
export function formsOf(schema: object | undefined): Definition[] {
  if (schema === undefined) return [];
  // A wrapper around a Zod schema has no `def`, and exposes `shape` directly.
  const def: Definition = (schema as { readonly def?: Definition }).def ?? schema;
  const { innerType, options = [] } = def;
  if (def.in !== undefined) {
    const input = formsOf(def.in);
    return input.some(isOpaque) ? [...input, ...formsOf(def.out)] : input;
  }
  return innerType === undefined && options.length === 0
    ? [def]
    : [innerType, ...options].flatMap(formsOf);
}

/** The forms of a key or an item of a value that has one of these forms. */
export function formsIn(forms: readonly Definition[], key: string): Definition[] {
  return forms.flatMap((form) => {
    const { type, shape = {}, items, rest, valueType, element, catchall } = form;
    if (type === 'unknown' || type === 'any') return form;
    if (Object.hasOwn(shape, key)) return formsOf(shape[key]);
    return formsOf(items?.[Number(key)] ?? rest ?? valueType ?? element ?? catchall);
  });
}

/** Whether a form leaves it to a function what it accepts. */
export function isOpaque({ type = '' }: Definition): boolean {
  return ['transform', 'unknown', 'any', 'custom'].includes(type);
}
