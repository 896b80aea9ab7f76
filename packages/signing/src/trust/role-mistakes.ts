import { nearestWord } from '@tserf/core/internal';
import { roleFor } from '../commands/signed-command.js';
import { type AllowedSigner, matchesPatterns } from '../ssh/allowed-signers.js';

const actions = ['deploy', 'push', 'event', 'query', 'exec', 'admin', 'audit', '*'];

/** What looks like a role. Other programs have other namespaces in the same file, such as `git` or `deploy@example.com`. */
const likeRole = /^(\w+|\*)(?:\.([^@]+))?(@\w*)?$/;

/** A sentence for each role that is meant for tserf, and matches no command. */
export function roleMistakes(signers: readonly AllowedSigner[]): string[] {
  return signers.flatMap(({ principals, namespaces }) =>
    namespaces.split(',').flatMap((pattern) => {
      const [, not = '', role = ''] = /^\s*(!?)(.*?)\s*$/s.exec(pattern) ?? [];
      const [, typed = '', resource = '*', ending] = likeRole.exec(role) ?? [];
      // Plugins may have actions of their own, so only one that is nearly ours is a typing error.
      const action = ending === '@tserf' ? nearestWord(typed, actions) : typed;
      if (action === undefined || !actions.includes(action)) return [];
      const meant = roleFor({
        action,
        resource: ['exec', 'audit'].includes(action) ? '' : resource,
      });
      if (matchesPatterns(pattern.replace(/^!/, ''), meant)) return [];
      return `the role "${pattern}" of ${principals} never matches (write "${not}${meant}")`;
    }),
  );
}
