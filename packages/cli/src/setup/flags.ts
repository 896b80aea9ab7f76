import { bool, type CommandContext, duration, type FlagTable, list, text } from '@tserf/command';
import { namedTrustDomain } from '@tserf/command/experimental';

export const setupFlags = {
  config: text(
    'DIR',
    'The files to install in /etc/tserf. Those in DIR/hosts/HOST go only to that server. Files from earlier runs that are no longer in DIR are removed. Default: keep the files.',
  ),
  install: list('NAMES', 'System packages to install with apt or dnf, separated by commas.'),
  'self-managed': bool(
    'Let operators change the agents with "tserf push" and upgrade them with "tserf deploy". Later runs keep this.',
    false,
  ),
  'dry-run': bool('Only check the servers, and show what would change.', false),
  package: text(
    'FILE',
    'The server package, or a directory of packages. Default: build it in the clone that this command runs from. Without a clone, pass this flag, or publish signed packages and set $TSERF_URL and $TSERF_RELEASE_KEY. Only this flag downgrades a server.',
  ),
  'trust-domain': text(
    'NAME',
    "The name of the cluster. Use a new name to create a second cluster. Default: $TSERF_TRUST_DOMAIN, else your cluster's name, else a random name.",
  ),
  operator: list(
    'FILE',
    'For a new cluster: public SSH keys to grant all roles to. Default: your keys in ssh-agent and ~/.ssh.',
  ),
  bind: text(
    'ADDR',
    'For one new server: the address at which the other members reach it. Default: the address that routes to the cluster, else a private one, else a public one.',
  ),
  'rpc-addr': text(
    'ADDRESS',
    'A member of the cluster to join, as ssh://USER@HOST. Default: $TSERF_RPC_ADDR, else $SERF_RPC_ADDR, else the remembered cluster.',
  ),
  timeout: duration(
    'DURATION',
    'How long to wait for a busy package manager, or for an agent that is still starting. Default: 10m.',
    600_000,
  ),
} satisfies FlagTable;

export type SetupContext = CommandContext<typeof setupFlags>;

export const systemPackagesOf = ({ flags }: SetupContext) =>
  flags.install.flatMap((names) => names.split(','));

export const clusterNameOf = ({ flags, io }: SetupContext) =>
  namedTrustDomain(flags['trust-domain'], io.env);
