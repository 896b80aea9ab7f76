import { bool, type FlagTable, text } from '@tserf/command';

export const verifyFlags = {
  verify: bool('Check the signatures in the given audit logs.', false),
  operators: text(
    'FILE',
    'For -verify: the operators file to trust. Default: the one that "tserf init" created on this machine.',
  ),
  'revoked-keys': text(
    'FILE',
    'For -verify: treat all commands signed by these keys as invalid, regardless of when they were signed.',
  ),
  'trust-domain': text(
    'NAME',
    'For -verify: your trust domain. Commands signed for other domains are invalid.',
  ),
} satisfies FlagTable;
