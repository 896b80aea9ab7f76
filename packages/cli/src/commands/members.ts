import { bool, defineAgentCommand, pairs, printLine, text } from '@tserf/command';
import { choosePaint } from '@tserf/command/terminal';
import { formatMembersText } from '../format/members-text.js';
import { membersJson } from '../format/record-json.js';

/** Matches a tag such as `down=redis,web`, but not the tag that follows it. */
const servicesDown = /(?<![\w-])down=[\w.-]+(,[\w.-]+)*(?![\w.=-])/g;

export const command = defineAgentCommand({
  usage: 'members [options]',
  description: [
    'Lists the members known to the agent, sorted by name, with their address, status and tags.',
    'The filters are regular expressions that must match the whole value. Put alternatives in parentheses, such as "(web|db)", because the agent only adds "^" and "$" around the pattern.',
  ],
  flags: {
    detailed: bool('Also show the protocol versions. JSON output always includes them.', false),
    name: text('REGEX', 'Only list members whose name matches.', ''),
    role: text('REGEX', 'Deprecated. Use -tag role=REGEX instead.', ''),
    status: text(
      'REGEX',
      'Only list members whose status matches: alive, leaving, left or failed.',
      '',
      ['alive', 'leaving', 'left', 'failed'],
    ),
    tag: pairs(
      'KEY=REGEX',
      'Only list members whose tag matches. With several -tag flags, all must match.',
    ),
  },
  examples: [
    ['tserf members -status=alive -tag role=web', 'List the web servers that are up.'],
    ["tserf members -format=json | jq -r '.members[].name'", 'List all names in a script.'],
  ],
  explainExtra: (_, name) =>
    `unexpected argument "${name}". Did you mean "tserf members -name=${name}"?`,
  failure: 'Error retrieving members',
  scope: 'cluster',
  async run({ flags, io }, client) {
    if (flags.role !== '')
      printLine(io.stdout, "Deprecation warning: 'Role' has been replaced with 'Tags'");
    // -role overrides -tag role=….
    const tags = { ...Object.fromEntries(flags.tag), ...(flags.role && { role: flags.role }) };

    const { name, status, detailed } = flags;
    const found = await client.membersFiltered({ name, status, tags });
    const text = formatMembersText(found, detailed).replace(servicesDown, choosePaint(io).red);
    return { text, json: membersJson(found) };
  },
});
