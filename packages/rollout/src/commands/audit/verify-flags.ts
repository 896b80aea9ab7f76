import { bool, type FlagTable, text } from '@tserf/command';

export const verifyFlags = {
  verify: bool('Check the signatures in the given audit logs.', false),
  operators: text(
    'FILE',
    'For -verify: the operators whom you trust. Default: the file that "tserf init" has written on this machine.',
  ),
  'revoked-keys': text(
    'FILE',
    'For -verify: all commands signed by these keys are invalid, whatever their time.',
  ),
  'trust-domain': text(
    'NAME',
    'For -verify: your trust domain. Commands signed for others are invalid.',
  ),
} satisfies FlagTable;
