import { bool, type FlagTable, integer, text } from '@tserf/command';

/** A flag for commands that list VPC resources or look them up by name. */
export const vpcFlag = {
  vpc: text('ID', 'Only search this VPC. Default: all VPCs in the region.'),
} satisfies FlagTable;

/** A flag for commands that create a resource that "tserf aws down" can remove. */
export const newClusterFlag = {
  cluster: text(
    'NAME',
    'Tag the resource with this cluster name, so that "tserf aws down" removes it.',
  ),
} satisfies FlagTable;

/** A flag for commands that modify a single resource. */
export const dryRunFlag = {
  'dry-run': bool('Check whether AWS would accept the request, without changing anything.', false),
} satisfies FlagTable;

/** Flags for commands that connect over SSH. */
export const sshFlags = {
  user: text(
    'NAME',
    'The login user: ubuntu, admin (Debian) or ec2-user (Amazon Linux).',
    'ubuntu',
  ),
  'identity-file': text('FILE', 'The private key. Default: the keys that ssh normally tries.'),
  port: integer('PORT', 'The SSH port.', 22),
} satisfies FlagTable;
