import * as z from 'zod';
import { type Action, isPermission, unknownPermission } from './permissions.js';

/** The `permissions:` of a token or of a script. */
export const permissionsSchema = z.array(
  z
    .string()
    .refine((text) => !text.includes(','), {
      error: 'must be one permission (for several, write a list, such as [event:a, tags])',
      abort: true,
    })
    .refine(isPermission, {
      error: ({ input }) => unknownPermission(String(input)),
    }) as z.ZodType<Action>,
  { error: 'a list of permissions' },
);

/** One entry of `tokens:`. */
export const tokenSchema = z.strictObject({
  name: z.string().min(1, 'must not be empty').describe('Name of the token in logs and errors.'),
  sha256: z
    .string()
    .refine(
      (text) => /^[0-9a-f]{64}$/.test(text),
      'must be the SHA-256 hash of the token, as printed by "tserf token new"',
    )
    .describe('SHA-256 hash of the token, as 64 lowercase hexadecimal digits.'),
  permissions: permissionsSchema
    .min(1, 'must list at least one permission')
    .describe('Permissions that the token grants, such as read, event:NAME, plugin:deploy or all.'),
});

export type TokenSettings = z.output<typeof tokenSchema>;
