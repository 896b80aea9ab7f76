import { nearestWord } from '@tserf/core/internal';
import { type AllowedSigner, matchesPatterns } from '../ssh/allowed-signers.js';

/** The roles that every agent has, in the form of `pluginRoles`. */
const agentRoles = ['event.*', 'query.*', 'maintenance.*', 'retire.*', 'admin'];

/** What looks like a role. Other programs have other namespaces in the same file, such as `git` or `release@example.com`. */
const likeRole = /^([\w-]+|\*)(?:\.([^@]+))?(@\w*)?$/;

/**
 * Returns a sentence for each line without roles, and for each role that is meant for tserf, but matches no command. Each begins with
 * the number of its line.
 *
 * @param pluginRoles The roles that the node's plugins check: `ACTION.*` if they name a resource, the same with a slash and a second star if its name has two parts, otherwise `ACTION`.
 */
export function roleMistakes(
  signers: readonly AllowedSigner[],
  pluginRoles: readonly string[],
): string[] {
  const known = [...agentRoles, ...pluginRoles, '*.*'];
  return signers.flatMap(({ line, principals, namespaces }) => {
    const patterns = namespaces.split(',');
    if (patterns.every((pattern) => pattern === '' || pattern.startsWith('!')))
      return `line ${line}: ${principals} has no roles (list them before the key; namespaces="*@tserf" grants all)`;
    return patterns.flatMap((pattern) => {
      const [, not = '', role = ''] = /^\s*(!?)(.*?)\s*$/s.exec(pattern) ?? [];
      const meant = intendedRoles(role, known);
      const matches = (each: string) => matchesPatterns(pattern.replace(/^!/, ''), each);
      if (meant.length === 0 || meant.some(matches)) return [];
      return `line ${line}: the role "${pattern}" of ${principals} never matches (write "${not}${meant[0]}")`;
    });
  });
}

/** What the author of a role may have meant. Empty if it seems to be for another program, or for a plugin of another node. */
function intendedRoles(role: string, known: readonly string[]): string[] {
  const [, typed, resource, suffix] = likeRole.exec(role) ?? [];
  if (typed === undefined) return [];
  const actions = known.map((each) => each.replace(/\..*/, ''));
  // Only an action that is nearly a known one counts as a typo.
  const action = suffix === '@tserf' && typed !== '*' ? nearestWord(typed, actions) : typed;
  const forms = known.flatMap((each) => {
    if (each === action) return `${action}@tserf`;
    if (each === `${action}.*/*`)
      return `${action}.${resource ?? '*'}${resource?.includes('/') ? '' : '/*'}@tserf`;
    return each === `${action}.*` ? `${action}.${resource ?? '*'}@tserf` : [];
  });
  // Whatever plugin `ACTION.RESOURCE` is for, it lacks the suffix.
  const lacksSuffix = resource !== undefined && suffix === undefined;
  return forms.length === 0 && lacksSuffix ? [`${role}@tserf`] : forms;
}
