import { nearestWord } from '@tserf/core/internal';
import { type AllowedSigner, matchesPatterns } from '../ssh/allowed-signers.js';

/** The roles that every agent checks, in the same format as `pluginRoles`. */
const agentRoles = ['event.*', 'query.*', 'maintenance.*', 'retire.*', 'admin'];

/**
 * Matches namespaces that look like roles. Other tools may have their own in the same file, such as
 * `git` or `release@example.com`.
 */
const rolePattern = /^([\w-]+|\*)(?:\.([^@]+))?(@\w*)?$/;

/**
 * Lints an operators file. Returns a warning, prefixed with the line number, for each line without
 * roles and for each role that is meant for tserf but can never match.
 *
 * @param pluginRoles The roles that the node's plugins check. Each is `ACTION.*` if it takes a
 *   resource, the same followed by a slash and a second star if resource names have two parts, or
 *   else `ACTION`.
 */
export function roleProblems(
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

/**
 * Guesses the intended roles. Returns none if the role seems to be for another tool, or for a
 * plugin on another node.
 */
function intendedRoles(role: string, known: readonly string[]): string[] {
  const [, typed, resource, suffix] = rolePattern.exec(role) ?? [];
  if (typed === undefined) return [];
  const actions = known.map((each) => each.replace(/\..*/, ''));
  // Only a near match for a known action counts as a typo.
  const action = suffix === '@tserf' && typed !== '*' ? nearestWord(typed, actions) : typed;
  const forms = known.flatMap((each) => {
    if (each === action) return `${action}@tserf`;
    if (each === `${action}.*/*`)
      return `${action}.${resource ?? '*'}${resource?.includes('/') ? '' : '/*'}@tserf`;
    return each === `${action}.*` ? `${action}.${resource ?? '*'}@tserf` : [];
  });
  // A role of the form `ACTION.RESOURCE` is missing the `@tserf` suffix, no matter which plugin it
  // is for.
  const lacksSuffix = resource !== undefined && suffix === undefined;
  return forms.length === 0 && lacksSuffix ? [`${role}@tserf`] : forms;
}
