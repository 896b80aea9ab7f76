// How specs are stored and sent. See docs/internals/protocol/rollouts.md, "Specs".

import { z } from '@tserf/agent/plugin';
import { signedTextLimit } from '@tserf/signing';
import { sha256Of } from '../manifest/manifest.js';

export const signedSchema = z.object({
  /**
   * The exact JSON text that was signed. Members forward it unchanged, so unknown fields are
   * preserved.
   */
  command: z.string().max(signedTextLimit),
  /** The operator's SSH signature in base64. Undefined if the plugin accepts unsigned commands. */
  signature: z
    .string()
    .max(signedTextLimit)
    .regex(/^[A-Za-z\d+/=]*$/)
    .optional(),
});

/** A command with its operator's signature. */
export type Signed = Readonly<z.output<typeof signedSchema>>;

/** A signature by the rollout key, in base64url. */
export const proofSchema = z.string().max(86);

export const envelopeSchema = z.object({
  spec: signedSchema,
  /**
   * For a rollback or a kept update, an earlier spec for the same version whose signer did have the
   * content.
   */
  original: signedSchema.optional(),
  /** For a rollback with `inheritsTargets`, an earlier spec in which an operator chose them. */
  undoes: signedSchema.optional(),
  /** The `original` that a rollback from this spec will need. */
  previous: signedSchema.optional(),
  /** Proves that the rollout has succeeded. */
  commit: proofSchema.optional(),
});

/**
 * A spec in its storage and wire format. Every field is self-authenticating, so any member can
 * forward it.
 */
export type Envelope = Readonly<z.output<typeof envelopeSchema>>;

export function specIdOf({ command }: Signed): string {
  return sha256Of(command).slice(0, 40);
}

/** Returns a command in the form that `@tserf/signing` verifies and records. */
export function signedText({ command, signature = '' }: Signed): string {
  return `${command}\n${signature}`;
}
