/**
 * Whether a rollout plugin's problem says nothing beyond the problems of its resources. The plugin
 * lists those as `RESOURCE: REASON`, and both kinds of text separate their parts with semicolons.
 */
export function onlyRepeats(
  pluginProblem: string,
  resourceProblems: readonly { readonly name: string; readonly reason: string }[],
): boolean {
  const shown = new Set(
    resourceProblems.flatMap(({ name, reason }) =>
      reason.split('; ').flatMap((part) => [part, `${name}: ${part}`]),
    ),
  );
  return pluginProblem.split('; ').every((part) => shown.has(part));
}
