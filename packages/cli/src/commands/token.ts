import {
  CommandError,
  commandTable,
  defineAgentCommand,
  defineCommand,
  defineCommandGroup,
  duration,
  formatFlag,
  list,
} from '@tserf/command';

const permissionsFlag = list(
  'PERMISSIONS',
  'Comma-separated permissions for the token: read (the default), monitor, event[:NAME], query[:NAME], respond[:NAME], tags[:NAME], plugin[:NAME], join, leave, force-leave, maintenance, reload, keys or all.',
);

const parsePermissions = (given: readonly string[]) =>
  given.length === 0 ? ['read'] : given.flatMap((each) => each.split(','));

const create = defineCommand({
  usage: 'token new [options] name',
  description:
    "Prints a new token and the entry to add to the agent's configuration. The entry contains only a hash of the token; the token itself is not stored anywhere.",
  flags: { permissions: permissionsFlag, ...formatFlag },
  examples: [
    ['tserf token new -permissions=read,plugin:deploy ci', 'Create a token that lets CI deploy.'],
  ],
  async run(context) {
    const { isPermission, newToken, unknownPermission } = await import('@tserf/agent');
    const [name = ''] = context.args;
    const permissions = parsePermissions(context.flags.permissions);
    const unknown = permissions.find((permission) => !isPermission(permission));
    if (unknown !== undefined) throw new CommandError(unknownPermission(unknown));
    const { token, sha256 } = newToken();
    const text = `Give this to the client:

TSERF_RPC_AUTH=${token}

Add this to the agent's configuration, and reload the agent:

tokens:
  - name: ${JSON.stringify(name)}
    sha256: ${sha256}
    permissions: [${permissions.map((permission) => JSON.stringify(permission)).join(', ')}]`;
    return { text, json: { token, entry: { name, sha256, permissions } } };
  },
});

const temporary = defineAgentCommand({
  usage: 'token temporary [options]',
  description:
    'Prints a token that the running agent accepts until it expires or the agent exits. The token cannot have more permissions than you have.',
  flags: {
    permissions: permissionsFlag,
    ttl: duration('DURATION', 'How long the token is valid, at most 24h. Default: 1h.'),
  },
  examples: [
    [
      'SERF_RPC_AUTH=$(tserf token temporary -permissions=event) serf event restart',
      "Use Serf's CLI, which needs a token because it cannot open the agent's socket.",
    ],
  ],
  failure: 'Error creating a token',
  async run(context, client) {
    const { permissions, ttl } = context.flags;
    const issued = await client.temporaryToken({
      permissions: parsePermissions(permissions),
      ...(ttl !== undefined && { ttlMs: ttl }),
    });
    return { text: issued.token, json: { token: issued.token, permissions: issued.permissions } };
  },
});

export const command = defineCommandGroup({
  name: 'token',
  description: 'Creates tokens, which grant permissions to RPC and HTTP clients.',
  commands: commandTable({
    new: ["Prints a token and its entry for the agent's configuration", async () => create],
    temporary: ['Asks the running agent for a token that expires', async () => temporary],
  }),
});
