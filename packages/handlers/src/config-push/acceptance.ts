// Decides which pushes a node accepts.

import { basename } from 'node:path';
import { type HandlerContext, TserfError } from '@tserf/agent/plugin';
import { signedText, type VersionSpec } from '@tserf/rollout';
import { requireLasting } from '@tserf/signing';
import { checkPath, type Destination, parseDestination } from './destination.js';
import type { FileContent } from './file-content.js';
import { type Options, type Rule, ruleFor, ruleSchema, rulesBelow } from './options.js';
import { kind } from './protocol.js';
import { trustFileAt } from './trust-file.js';

type Context = Pick<HandlerContext<Options>, 'dir' | 'operators' | 'options'>;

/** A resource that this node accepts. */
export interface Accepted {
  readonly destination: Destination;
  /** The rules for its files. For a directory, every rule that could apply to a file in it. */
  readonly rules: readonly Rule[];
  readonly service: string | undefined;
  /**
   * Returns the rule for one of the resource's files.
   *
   * @throws {TserfError} If this node refuses that file.
   */
  ruleOf(path: string): Rule;
}

/** @throws {TserfError} If the name is invalid, or this node refuses the resource. */
export function accept(resource: string, context: Context): Accepted {
  const destination = parseDestination(resource);
  const { options } = context;
  if (destination.type === 'files' && trustFileAt(resource, context)) {
    if (options.unsigned)
      throw new TserfError(
        'DENIED',
        `${resource} needs a signed command, but this node is configured with 'unsigned'`,
      );
    const rule = ruleSchema.parse({ path: resource });
    return { destination, rules: [rule], service: undefined, ruleOf: () => rule };
  }

  const found =
    destination.type === 'files'
      ? destination.paths.map((path) => requireRule(path, context))
      : rulesBelow(destination.dir, options);
  if (found.length === 0) throw notAllowed(resource, context);
  const rules = [...new Set(found)];
  const services = [...new Set(rules.flatMap(({ service }) => service ?? []))];
  if (services.length > 1)
    throw new TserfError(
      'DENIED',
      `${resource} contains files for several services (${services.join(', ')}): push each service's files separately`,
    );
  return {
    destination,
    rules,
    service: services[0],
    ruleOf: (path) => requireRule(path, context),
  };
}

function requireRule(path: string, context: Context): Rule {
  // Trust files must be pushed on their own, because they are never rolled back and an admin must
  // be able to change them at any time.
  if (trustFileAt(path, context))
    throw new TserfError(
      'DENIED',
      `${path} cannot be pushed with other files: list it in .tserfignore, and change it with "tserf operators"`,
    );
  checkPath(path);
  const rule = ruleFor(path, context.options);
  if (rule === undefined) throw notAllowed(path, context);
  return rule;
}

/** Returns why a rule forbids the commands in a spec, or undefined if it allows them. */
export function commandRefusal(content: FileContent, rule: Rule): string | undefined {
  for (const name of ['validate', 'reload'] as const) {
    const command = content[name];
    if (command === undefined || command === rule[name] || rule.allow_commands) continue;
    const remedy = `add it as '${name}' to ${rule.path} in the 'files' option, or set 'allow_commands'`;
    // Everyone can read the reason, and a command line may have a password.
    return `this node does not accept the command in -${name} (${remedy})`;
  }
  return undefined;
}

/** Rejects unless the signer of a directory's spec also has the role for each of these files. */
export async function requireRoles(
  { resource, envelope }: VersionSpec,
  paths: readonly string[],
  { operators, options }: Context,
): Promise<void> {
  if (options.unsigned || operators?.policy.signatures !== 'require') return;
  const text = signedText(envelope.spec);
  const expected = { action: kind.action, resource, alsoFor: paths };
  const { refusal } = requireLasting(await operators.verify(text, expected));
  if (refusal !== undefined) throw new TserfError('DENIED', refusal);
}

function notAllowed(path: string, context: Context): TserfError {
  const allowed = context.options.files.map((each) => each.path).join(', ') || 'none';
  const operators = context.operators?.policy.files.operators;
  const { root } = context.options;
  const rootHint = root === '/' ? '' : `, but -path must be relative to the 'root' option, ${root}`;
  const hint =
    operators && basename(operators) === basename(path)
      ? `; the operators file on this node is ${operators}${rootHint}`
      : '';
  return new TserfError(
    'DENIED',
    `this node does not accept ${path} (its 'files' option allows: ${allowed}${hint})`,
  );
}
