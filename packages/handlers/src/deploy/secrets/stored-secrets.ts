import { isDeepStrictEqual } from 'node:util';
import { type StateFormat, z } from '@tserf/agent/plugin';
import { datedSpecSchema } from '../app/settings.js';

const fileKeySchema = z.object({
  name: z.string(),
  digest: z.string(),
  /** When the value was set. */
  atMs: z.number(),
  /** In base64. It decrypts only this one file. */
  fileKey: z.string(),
});

export type FileKey = Readonly<z.output<typeof fileKeySchema>>;

const keysSchema = z.object({ manifest: z.string().optional(), keys: z.array(fileKeySchema) });

const openedSchema = keysSchema.extend({
  spec: datedSpecSchema,
  values: z.record(z.string(), z.string()),
});

/** One version of an app's secrets, decrypted. */
export type OpenedSecrets = Readonly<z.output<typeof openedSchema>>;

const storedSchema = z.object({
  current: openedSchema.optional(),
  /** The committed version, while a rollout has replaced it. */
  replaced: openedSchema.optional(),
  /**
   * Kept for undoing a change, because a node that got a value through a grant could not otherwise
   * decrypt it again.
   */
  previous: keysSchema.optional(),
  /** Whether the last change includes a restart of the app, which may or may not have happened. */
  restartsApp: z.boolean(),
  /**
   * What this node has done, which tells whether the file is older than what the app has run with.
   * It is `has-held-values` even if that change was undone.
   */
  history: z.enum(['blank', 'has-prepared-app', 'has-held-values']),
});

export type StoredSecrets = Readonly<z.output<typeof storedSchema>>;

/** This is a cache, because a node that loses it decrypts the signed files again. */
export const storedSecretsFormat: StateFormat<StoredSecrets> = {
  version: 1,
  kind: 'cache',
  schema: z.preprocess(withHistory, storedSchema),
  empty: { restartsApp: false, history: 'blank' },
};

export type ChangeCause = 'rollout' | 'rollout-without-restart' | 'undo' | 'reconciliation';

/** Replaces all values at once. Without `next`, it also drops the file keys. */
export function withSecrets(
  { current, previous, restartsApp, history }: StoredSecrets,
  next: OpenedSecrets | undefined,
  cause: ChangeCause,
): StoredSecrets {
  const older = current?.manifest === next?.manifest ? previous : current;
  const hasChanged = !isDeepStrictEqual(current?.values ?? {}, next?.values ?? {});
  return {
    current: next,
    previous: next && older && keysSchema.parse(older),
    restartsApp: {
      rollout: true,
      'rollout-without-restart': false,
      undo: restartsApp,
      reconciliation: restartsApp || hasChanged,
    }[cause],
    history: next === undefined ? history : 'has-held-values',
  };
}

/** An earlier file has a flag in place of `history`, and exists only once the app was prepared. */
function withHistory(data: unknown): unknown {
  const { hasHeldValues, ...fields } = Object(data);
  return { history: hasHeldValues ? 'has-held-values' : 'has-prepared-app', ...fields };
}
