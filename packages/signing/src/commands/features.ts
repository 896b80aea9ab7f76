// See docs/internals/protocol/compatibility.md, "Signed commands".

import { printable, shortList, unsupportedText } from '@tserf/core/internal';

type Fields = Readonly<Record<string, unknown>>;

/**
 * The fields that no command lists in `requires`. Every version knows them, except that it may
 * ignore what is inside `info`.
 */
const commonFields = new Set([
  'trustDomain',
  'id',
  'atMs',
  'expiresMs',
  'action',
  'resource',
  'to',
  'by',
  'sha256',
  'inputSha256',
  'ticketKey',
  'info',
  'requires',
]);

/**
 * Returns the JSON of a command, with a `requires` field that names each of its own fields. A node
 * refuses the command unless it understands all of them. Put anything that an older node may ignore
 * into the field `info`.
 */
export function commandJson(fields: Fields): string {
  const requires = Object.keys(fields).filter(
    (name) => fields[name] !== undefined && !commonFields.has(name),
  );
  return JSON.stringify({ ...fields, requires: requires.length > 0 ? requires : undefined });
}

/**
 * Returns why a node must not act on an untrusted command, if the command requires something that
 * the node doesn't understand.
 *
 * @param text The command's JSON, which may be followed by its signature.
 * @param understood The command's own fields as the node has read them. Whatever is missing here or
 *   has another value, at any depth, is not understood.
 */
export function featureRefusal(node: string, text: string, understood: object): string | undefined {
  const missing = missingFeatures(text.split('\n', 1).join(''), understood as Fields);
  if (missing.length === 0) return undefined;
  const names = missing.map((name) => `'${printable(name.slice(0, 100))}'`);
  return unsupportedText(node, `${shortList(names, 3)}, which the command requires`);
}

function missingFeatures(json: string, understood: Fields): string[] {
  const command = fieldsOf(json);
  const { requires = [] } = command;
  if (!Array.isArray(requires) || requires.some((name) => typeof name !== 'string'))
    return ['requires'];
  return requires.flatMap((name: string) => {
    // A later version can require a behavior by a name that is not a field.
    if (!Object.hasOwn(command, name)) return name;
    return commonFields.has(name) ? [] : misread(name, command[name], understood[name]);
  });
}

/** Returns the paths at which `read` differs from `signed`. It may have additional defaults. */
function misread(path: string, signed: unknown, read: unknown): string[] {
  if (signed === read) return [];
  if (!isContainer(signed) || !isContainer(read)) return [path];
  // Deeply nested JSON must not overflow the stack.
  if (path.length > 1_000) return [path];
  return Object.keys(signed).flatMap((key) => misread(`${path}.${key}`, signed[key], read[key]));
}

function isContainer(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null;
}

/** Text that isn't a command requires nothing. Its verification fails instead. */
function fieldsOf(json: string): Fields {
  try {
    return Object(JSON.parse(json));
  } catch {
    return {};
  }
}
