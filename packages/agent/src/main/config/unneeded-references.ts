import { sourceOf } from '../../config/layers.js';
import { referencesIn } from '../../config/references.js';
import type { Reference } from '../../config/source-tree.js';
import { mismatchOf } from '../../handlers/select-handlers.js';
import type { SettingsLayer } from './agent-config.js';
import { nodeOf } from './make-config.js';

/**
 * Returns the references in the options of plugin entries that `where` leaves out, such as another
 * role's password. `HandlerSelector` refuses tags that would select an entry with an unresolved one.
 */
export async function unneededReferences(
  layers: readonly SettingsLayer[],
): Promise<Set<Reference>> {
  const node = nodeOf(layers);
  const found = layers.flatMap((layer) =>
    (layer.settings.handlers ?? []).map(async ({ use, where = {} }, index) =>
      use !== undefined && (await mismatchOf({ where }, node)) !== undefined
        ? referencesIn(sourceOf([layer], ['handlers', String(index), 'with']))
        : [],
    ),
  );
  return new Set((await Promise.all(found)).flat());
}
