import { bool, type FlagTable, integer, text } from '@tserf/command';

/** The flag of commands that list things of VPCs, or find them by name. */
export const vpcFlag = {
  vpc: text('ID', 'Only this VPC. Default: all VPCs of the region.'),
} satisfies FlagTable;

/** The flag of commands that make something which "tserf aws down" removes. */
export const newClusterFlag = {
  cluster: text('NAME', 'The cluster that it belongs to. "tserf aws down" then removes it, too.'),
} satisfies FlagTable;

/** The flag of commands that change one thing. */
export const dryRunFlag = {
  'dry-run': bool('Only ask AWS whether it would do it, and change nothing.', false),
} satisfies FlagTable;

/** The flags of commands that connect by ssh. */
export const sshFlags = {
  user: text(
    'NAME',
    'The user on the instance: ubuntu, admin (Debian), ec2-user (Amazon).',
    'ubuntu',
  ),
  'identity-file': text('FILE', 'The private key. Default: those of ssh.'),
  port: integer('PORT', 'The port of ssh.', 22),
} satisfies FlagTable;
