// Decides which pushes a node accepts.

import { basename } from 'node:path';
import { type HandlerContext, TserfError } from '@tserf/agent/plugin';
import { type Spec, signedText } from '@tserf/rollout';
import { type Destination, parseDestination, pathProblem } from './destination.js';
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
   * Returns the rule for one of the resource's files, or the reason why this node refuses that
   * file.
   */
  ruleOf(path: string): Rule | string;
}

/** Returns the accepted resource, or the reason why this node refuses it. */
export function accept(resource: string, context: Context): Accepted | string {
  const destination = parseDestination(resource);
  if (typeof destination === 'string') return destination;
  const { options } = context;
  if (destination.type === 'files' && trustFileAt(resource, context)) {
    if (options.unsigned)
      return `${resource} needs a signed command, but this node is configured with 'unsigned'`;
    const rule = ruleSchema.parse({ path: resource });
    return { destination, rules: [rule], service: undefined, ruleOf: () => rule };
  }

  const found =
    destination.type === 'files'
      ? destination.paths.map((path) => ruleOrRefusal(path, context))
      : rulesBelow(destination.dir, options);
  const refusal = found.find((each) => typeof each === 'string');
  if (refusal !== undefined || found.length === 0) return refusal ?? notAllowed(resource, context);
  const rules = [...new Set(found as Rule[])];
  const services = [...new Set(rules.flatMap(({ service }) => service ?? []))];
  if (services.length > 1)
    return `${resource} contains files for several services (${services.join(', ')}): push each service's files separately`;
  return {
    destination,
    rules,
    service: services[0],
    ruleOf: (path) => ruleOrRefusal(path, context),
  };
}

function ruleOrRefusal(path: string, context: Context): Rule | string {
  // Trust files must be pushed on their own, because they are never rolled back and an admin must
  // be able to change them at any time.
  if (trustFileAt(path, context))
    return `${path} cannot be pushed with other files: list it in .tserfignore, and change it with "tserf operators"`;
  return pathProblem(path) ?? ruleFor(path, context.options) ?? notAllowed(path, context);
}

/** Returns why a rule forbids the commands in a spec, or undefined if it allows them. */
export function commandRefusal(content: FileContent, rule: Rule): string | undefined {
  for (const name of ['validate', 'reload'] as const) {
    const command = content[name];
    if (command === undefined || command === rule[name] || rule.allow_commands) continue;
    const remedy = `add it as '${name}' to ${rule.path} in the 'files' option, or set 'allow_commands'`;
    return `this node does not accept the command '${command}' (${remedy})`;
  }
  return undefined;
}

/** Rejects unless the signer of a directory's spec also has the role for each of these files. */
export async function requireRoles(
  { resource, envelope }: Spec,
  paths: readonly string[],
  { operators, options }: Context,
): Promise<void> {
  if (options.unsigned || operators?.policy.signatures !== 'require') return;
  const text = signedText(envelope.spec);
  const expected = { action: kind.action, resource };
  const own = await operators.verify(text, expected);
  const { refusal, signerExpiry } = await operators.verify(text, { ...expected, alsoFor: paths });
  if (refusal !== undefined) throw new TserfError('DENIED', refusal);
  // The engine only checks the expiry of the directory's role, so make sure that no file's role
  // expired earlier.
  const limitMs = Math.min(Date.now(), own.signerExpiry?.atMs ?? Number.POSITIVE_INFINITY);
  if (signerExpiry !== undefined && signerExpiry.atMs < limitMs)
    throw new TserfError('DENIED', signerExpiry.message);
}

function notAllowed(path: string, context: Context): string {
  const allowed = context.options.files.map((each) => each.path).join(', ') || 'none';
  const operators = context.operators?.policy.files.operators;
  const hint =
    operators && basename(operators) === basename(path)
      ? `; the operators file on this node is ${operators}`
      : '';
  return `this node does not accept ${path} (its 'files' option allows: ${allowed}${hint})`;
}
