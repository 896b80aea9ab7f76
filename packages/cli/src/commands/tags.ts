import { defineAgentCommand, list, pairs } from '@tserf/command';

const drainNote =
  'Note: a manually drained node still triggers alerts, and without a tags file it loses the tag when its agent restarts. For planned work, use "tserf maintenance NODE -for=1h".';

export const command = defineAgentCommand({
  usage: 'tags [options]',
  description:
    "Changes the agent's own tags. The change is propagated to the other members. Tags are limited to 512 bytes in total. If a tag is both set and deleted, -set wins.",
  flags: { set: pairs('KEY=VALUE', 'Set a tag.'), delete: list('KEY', 'Delete a tag.') },
  examples: [['tserf tags -set role=web -delete=canary', 'Set one tag and delete another.']],
  explainExtra: (_, tag) =>
    `unexpected argument "${tag}". Did you mean "-set ${tag.includes('=') ? tag : `${tag}=VALUE`}"?`,
  check: ({ flags }) =>
    flags.set.length + flags.delete.length === 0 ? 'Specify -set or -delete.' : undefined,
  failure: 'Error setting tags',
  async run({ flags }, client) {
    const set = new Map(flags.set);
    await client.updateTags({ set: Object.fromEntries(set), delete: flags.delete });
    const deleted = flags.delete.filter((key) => !set.has(key));
    const note = set.has('drain') ? drainNote : undefined;
    return { text: 'Successfully updated agent tags', json: { set, deleted }, note };
  },
});
