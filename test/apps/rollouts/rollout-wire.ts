// Wire helpers for a hostile member. Messages are built by hand to bypass schema validation.

import type { Cluster, QueryOptions } from '@tserf/core';

/** The name of the Serf query that carries a plugin's declared query between members. */
export function memberQuery(plugin: string, query: string): string {
  return `_serf_tserf_plugin/member/${plugin}/${query}`;
}

export function encodeReply(output: unknown): string {
  return `${JSON.stringify({ output })}\n`;
}

/**
 * Sends a query from `memberQuery`. Resolves to the successful replies, with their attached bytes
 * as text.
 */
export async function askMembers(
  member: Cluster,
  name: string,
  input: object,
  options: QueryOptions,
) {
  const query = await member.query(name, `{}\n${JSON.stringify(input)}\n`, options);
  const replies = [];
  for await (const { text } of query.responses()) {
    const end = text.indexOf('\n');
    const reply = JSON.parse(text.slice(0, end));
    if ('output' in reply) replies.push({ output: reply.output, attached: text.slice(end + 1) });
  }
  return replies;
}
