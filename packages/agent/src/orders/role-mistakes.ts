import { roleFor } from './signed-order.js';
import { type AllowedSigner, matchesPatterns } from './ssh/allowed-signers.js';

/** What looks like a role. Other programs have other namespaces in the same file, such as `git` or `deploy@example.com`. */
const likeRole = /^(deploy|push|event|query|exec|admin|audit|\*)(?:\.([^@]+))?(?:@\w*)?$/;

/** A sentence for each role that is meant for tserf, and matches no order. */
export function roleMistakes(signers: readonly AllowedSigner[]): string[] {
  return signers.flatMap(({ principals, namespaces }) =>
    namespaces.split(',').flatMap((pattern) => {
      const [, not = '', role = ''] = /^\s*(!?)(.*?)\s*$/s.exec(pattern) ?? [];
      const [, action, item = '*'] = likeRole.exec(role) ?? [];
      if (action === undefined) return [];
      const meant = roleFor({ action, item });
      if (matchesPatterns(pattern.replace(/^!/, ''), meant)) return [];
      return `the role "${pattern}" of ${principals} never matches (write "${not}${meant}")`;
    }),
  );
}
