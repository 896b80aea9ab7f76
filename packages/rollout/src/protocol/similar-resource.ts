/**
 * Suggests a similar resource for an unknown name, such as ` (did you mean '/etc/nginx/'?)`.
 * Returns an empty string if there is none.
 */
export function similarResourceHint(name: string, resources: readonly string[]): string {
  const similar = resources.find((each) => each !== name && isRelated(name, each));
  return similar === undefined ? '' : ` (did you mean '${similar}'?)`;
}

/**
 * Whether the user probably meant `resource` when typing `name`. Users tend to forget a directory's
 * trailing slash, or to name just one of several files.
 */
function isRelated(name: string, resource: string): boolean {
  const [, dir, names] = /^(.*\/)\{(.*)\}$/.exec(resource) ?? [];
  if (names?.split(',').some((each) => dir + each === name)) return true;
  return resource.startsWith(name) || (resource.endsWith('/') && name.startsWith(resource));
}
