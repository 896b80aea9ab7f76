import { type HandlerContext, memberSelector, onlyTserf } from '@tserf/agent/plugin';
import type { Spec } from '@tserf/rollout';

/** The payload is a path. The answer is `-` if the node does not accept it, or its public key and the `proof`, with spaces between. */
export const keyQuery = '_serf_tserf_config-push-key';

/** Nodes without the plugin never answer. The others may have to sign their key first. */
const timeoutMs = 10_000;

/** Enough for three signatures and three certificates, with large RSA keys. */
const answerLimit = 12_000;

/** What the members say about their keys. Nothing in it is proven. */
export interface ClaimedKeys {
  readonly cluster: string;
  readonly claims: readonly {
    readonly node: string;
    readonly key: string;
    /** Signatures by the SSH host keys of the machine, and their certificates, in base64. */
    readonly proof: readonly string[];
  }[];
}

/** Asks the live members that `to` selects. */
export async function askForKeys(
  { members, operators, query }: HandlerContext,
  { resource, to }: Pick<Spec, 'resource' | 'to'>,
): Promise<ClaimedKeys> {
  const isSelected = await memberSelector(to);
  const filterNodes = members()
    .filter((member) => member.status === 'alive' && isSelected(member))
    .map(({ name }) => name);
  const claims = [];
  if (filterNodes.length > 0) {
    const options = { filterNodes, filterTags: onlyTserf, isDirect: true, timeoutMs };
    for await (const { from, text } of (await query(keyQuery, resource, options)).responses()) {
      const [key = '', ...proof] = text.slice(0, answerLimit).split(' ', 7);
      if (/^age1\w{58}$/.test(key)) claims.push({ node: from, key, proof });
    }
  }
  return { cluster: operators?.policy.cluster ?? '', claims };
}
