import { badValue, type ConfigError, throwAll } from '../../config/config-error.js';
import { mergeLayers } from '../../config/layers.js';
import { readSource } from '../../config/yaml-source.js';
import { handlerProblems } from '../../handlers/check-settings.js';
import type { HandlerConfig } from '../../handlers/handler-config.js';
import type { HandlerEntry } from '../../handlers/handler-schema.js';
import { mergeHandlerEntries } from '../../handlers/merge-entries.js';
import type { NodeIdentity } from '../../handlers/select-handlers.js';
import { decodeSettings } from './decode-settings.js';
import { handlersOf } from './make-config.js';

/**
 * Validates and merges the `handlers` that a program has passed, as if they were in a file in the
 * working directory. References are not resolved.
 *
 * @param operators The path of the agent's operators file, which some plugins require.
 * @throws {ConfigError} With all problems.
 */
export async function resolveEntries(
  entries: readonly HandlerEntry[],
  node: NodeIdentity,
  operators = '',
): Promise<HandlerConfig[]> {
  // A program's plugin options may be more than JSON, so they bypass the decoder.
  const outlines = entries.map((entry) => (entry.with ? { ...entry, with: {} } : entry));
  const source = readSource(JSON.stringify({ handlers: outlines }), { isYaml: false });
  const decoded = decodeSettings(source, { isYaml: false });
  throwAll(decoded.problems.map(({ text }) => badValue(['handlers'], text)));
  const handlers = (decoded.settings.handlers ?? []).map((entry, index) => ({
    ...entry,
    with: entries[index]?.with,
  }));

  const { layers, conflicts } = mergeHandlerEntries([
    { settings: { handlers, operators }, origin: () => undefined },
  ]);
  const configs = handlersOf(layers);
  const problems: ConfigError[] = [...conflicts];
  for await (const problem of handlerProblems(mergeLayers(layers), configs, { node }))
    problems.push(problem);
  throwAll(problems);
  return configs;
}
