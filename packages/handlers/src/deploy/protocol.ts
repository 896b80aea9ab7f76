import { z } from '@tserf/agent/plugin';
import { commandSchemas, fileRefSchema, specCommandShape } from '@tserf/rollout';
import { nameSchema } from './options.js';

/** What `tserf deploy` asks the plugin of its agent, as JSON. */
export const commandSchema = z.discriminatedUnion('type', [
  /** Adds bytes to a file. The JSON ends with a newline, and the bytes follow. */
  z.object({ type: z.literal('upload'), name: z.uuid(), offset: z.int().nonnegative() }),
  z.object({
    ...specCommandShape,
    resource: nameSchema,
    version: nameSchema,
    /** An address, or the name of an upload. Without it, the nodes must have the version, or get it from elsewhere. */
    artifact: z
      .union([z.object({ url: z.url({ protocol: /^https?$/ }) }), z.object({ upload: z.uuid() })])
      .optional(),
    sha256: fileRefSchema.shape.sha256.optional(),
  }),
  ...commandSchemas,
]);

export type DeployCommand = Readonly<z.input<typeof commandSchema>>;
