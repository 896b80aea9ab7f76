import type { Payload, SerfMember, Tags } from '@tserf/core';
import { signatureProblems } from '../handlers/check-settings.js';
import { handlerConfig } from '../handlers/handler-config.js';
import type { HandlerDefinition } from '../plugins/define-handler.js';
import { checkOptions } from '../plugins/load-plugin.js';
import { definitionProblem, shapeOf } from '../plugins/plugin-shape.js';
import type { StatusFacts } from '../status/facts.js';
import { refuseUnknownKeys } from './option-keys.js';
import type { SentQuery } from './sent-queries.js';
import type { TestOperator } from './test-operator.js';
import type { TestResponders } from './test-peers.js';

export interface TestHandlerOptions<Input> {
  /** The `with:` of the configuration. */
  readonly options?: Input;
  /** The `on:` of the configuration: the events that the handler gets. Default: those of the plugin. */
  readonly on?: readonly string[];
  /** The name of this node. Default: `self`. */
  readonly node?: string;
  /** The tags of this node. */
  readonly tags?: Tags;
  /** The other members. */
  readonly members?: readonly SerfMember[];
  /** Returns facts for `context.status()`, such as `inventory` and `records`. By default, it knows only the members, and the grace period is 5 minutes. */
  readonly status?: () => Partial<StatusFacts>;
  /** The operators whom this node trusts. Without this option, it has no setting `operators`. */
  readonly operators?: readonly TestOperator[];
  /**
   * Returns the outputs for a declared query that the plugin sends, by member. A `CallError` becomes an error reply. The plugin replies
   * to its own queries itself, if they include this node. So does this node to those of `leaseProtocol`.
   */
  readonly reply?: (query: SentQuery) => Readonly<Record<string, unknown>>;
  /** Answers the ordinary queries that the handler sends: by member, as the cluster would. */
  readonly answer?: (name: string, payload: Payload) => Readonly<Record<string, Payload>>;
  /** Answers the plugin's requests to other members, by name: `{ get: ({ text }, member) => … }`. Other names get `NO_RESPONDER`. */
  readonly responders?: TestResponders;
  /** The handler's directory. Default: a new directory, which `stop` removes. */
  readonly dir?: string;
}

/** Checks a plugin and the options of its test. Resolves to the plugin's own options, with their defaults. */
export async function checkTestOptions(
  definition: HandlerDefinition,
  options: TestHandlerOptions<unknown>,
): Promise<unknown> {
  const problem = definitionProblem(definition);
  if (problem !== undefined) throw new Error(`mistake in the plugin: ${problem}`);
  refuseUnknownKeys(options, [
    'options',
    'on',
    'node',
    'tags',
    'members',
    'status',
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

/** Refuses what an agent would: a plugin that needs operators without any, and one that would ignore them. */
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
