import type { Payload, SerfMember, Tags } from '@tserf/core';
import { signatureProblems } from '../handlers/check-settings.js';
import { handlerConfig } from '../handlers/handler-config.js';
import type { HandlerDefinition } from '../plugins/define-handler.js';
import { checkOptions } from '../plugins/load-plugin.js';
import { definitionProblem, shapeOf } from '../plugins/plugin-shape.js';
import { refuseUnknownKeys } from './option-keys.js';
import type { SentQuery } from './sent-queries.js';
import type { TestOperator } from './test-operator.js';
import type { TestResponders } from './test-peers.js';
import type { TestInventoryNode } from './test-status.js';

export interface TestHandlerOptions<Input> {
  /** The plugin's `with:` options. */
  readonly options?: Input;
  /**
   * The entry's `on:` filter, which selects the events that the handler receives. Default: the
   * plugin's.
   */
  readonly on?: readonly string[];
  /** The name of this node. Default: `self`. */
  readonly node?: string;
  /** The tags of this node. */
  readonly tags?: Tags;
  /** The other members. */
  readonly members?: readonly SerfMember[];
  /** Returns the result of `context.hasJoined()`. Default: true. */
  readonly hasJoined?: () => boolean;
  /**
   * Returns the nodes that differ from the default in `context.inventory()` and `context.status()`.
   * By default, every member that hasn't left runs the plugin, and only this node has services and
   * warnings, which are those that the plugin reports.
   */
  readonly inventory?: () => readonly TestInventoryNode[];
  /** The operators that this node trusts. If omitted, the node has no `operators` setting. */
  readonly operators?: readonly TestOperator[];
  /**
   * Returns each member's output for a declared query that the plugin sends. A `CallError` becomes
   * an error reply. If the query also targets this node, that reply is real: the plugin serves its
   * own queries, and the node serves `leaseProtocol` queries.
   */
  readonly reply?: (query: SentQuery) => Readonly<Record<string, unknown>>;
  /** Returns the responses, by member, to an ordinary query that the handler sends. */
  readonly answer?: (name: string, payload: Payload) => Readonly<Record<string, Payload>>;
  /**
   * Responders for the plugin's requests to other members, by request name, such as
   * `{ get: ({ text }, member) => … }`. Other names fail with `NO_RESPONDER`.
   */
  readonly responders?: TestResponders;
  /** The handler's directory. Default: a new directory, which `stop` removes. */
  readonly dir?: string;
}

/**
 * Validates a plugin and its test options. Resolves to the plugin's options, with defaults applied.
 */
export async function checkTestOptions(
  definition: HandlerDefinition,
  options: TestHandlerOptions<unknown>,
): Promise<unknown> {
  const problem = definitionProblem(definition);
  if (problem !== undefined) throw new Error(`invalid plugin: ${problem}`);
  refuseUnknownKeys(options, [
    'options',
    'on',
    'node',
    'tags',
    'members',
    'hasJoined',
    'inventory',
    'operators',
    'reply',
    'answer',
    'responders',
    'dir',
  ]);
  const checked = await checkOptions(definition, options.options);
  checkSignatureSettings(definition, options);
  return checked;
}

/**
 * Rejects the same configurations as an agent: a plugin that needs operators when none are
 * configured, or a plugin that would ignore the configured operators.
 */
function checkSignatureSettings(
  definition: HandlerDefinition,
  { options, operators }: TestHandlerOptions<unknown>,
): void {
  const entry = handlerConfig({ use: definition.name, with: options });
  const [problem] = signatureProblems(shapeOf(definition), entry, operators !== undefined);
  if (problem === undefined) return;
  const remedy = operators ? '' : ". In a test, pass operators: [new TestOperator('ada')]";
  throw new Error(`${problem.reason}${remedy}`);
}
