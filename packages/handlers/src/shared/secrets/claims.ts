import { memberSelector } from '@tserf/agent/experimental';
import { askMembers, defineProtocol, type HandlerContext, outputsOf, z } from '@tserf/agent/plugin';
import type { VersionSpec } from '@tserf/rollout';
import { commonSpecSchema } from '@tserf/rollout/protocol';

export const publicKeySchema = z.string().regex(/^age1\w{58}$/);

/** A member's claim about its secrets key. It is unverified. */
const claimSchema = z.object({
  key: publicKeySchema,
  /** Signatures by the machine's SSH host keys, and their certificates, in base64. */
  proof: z
    .array(z.string())
    .max(6)
    // Enough for three signatures and three certificates, with large RSA keys.
    .refine((proof) => proof.join('').length <= 12_000, 'is too long')
    .readonly(),
});

export type KeyClaim = z.output<typeof claimSchema>;

const claimedKeysSchema = z.object({
  cluster: z.string(),
  claims: z.array(claimSchema.extend({ node: z.string() })),
  /** The live members that may accept the secret, but were silent or replied with an error. */
  silent: z.array(z.object({ node: z.string(), reason: z.string() })),
});

export type ClaimedKeys = z.output<typeof claimedKeysSchema>;

const { resource, to } = commonSpecSchema.shape;

/** The calls with which a plugin that receives secrets makes its nodes' keys known. */
export function keysProtocol(plugin: string) {
  return defineProtocol({
    plugin,
    requests: {
      /** The public key of this node. */
      key: { permission: 'read', input: z.object({}), output: z.string() },
      /** The keys of the live members that `to` selects and that accept the resource. */
      keys: { permission: 'plugin', input: z.object({ resource, to }), output: claimedKeysSchema },
    },
    queries: {
      /** Returns this node's key, or null if it does not accept the resource. */
      claim: {
        permission: 'member',
        input: z.object({ resource }),
        output: claimSchema.nullable(),
      },
    },
  });
}

export type KeysProtocol = ReturnType<typeof keysProtocol>;

/** The timeout allows for a member that has to sign its key first. */
const timeoutMs = 10_000;

/**
 * Asks the live members selected by `to` for their keys. A member replies with null if it would not
 * accept the secret.
 */
export async function askForKeys(
  context: HandlerContext,
  { queries }: KeysProtocol,
  { resource, to }: Pick<VersionSpec, 'resource' | 'to'>,
): Promise<ClaimedKeys> {
  const isSelected = await memberSelector(to);
  const names = context
    .members()
    .filter((member) => member.status === 'alive' && isSelected(member))
    .map(({ name }) => name);
  // A member without an entry probably runs Serf, and would only time out again.
  const listed = new Set(
    (await context.inventory()).flatMap(({ name, plugins }) => (plugins ? name : [])),
  );
  const tries = (name: string) => (listed.has(name) ? 2 : 1);
  const ask = (nodes: readonly string[]) =>
    context.ask(queries.claim, { resource }, { nodes, timeoutMs });
  const { outputs, unknown } = outputsOf(await askMembers(names, ask, { tries }));
  return {
    cluster: context.operators?.policy.trustDomain ?? '',
    claims: [...outputs].flatMap(([node, claim]) => (claim === null ? [] : { node, ...claim })),
    silent: [...unknown].map(([node, reason]) => ({ node, reason })),
  };
}
