/** A hint for a name that is not among the resources, such as ` (did you mean '/etc/nginx/'?)`. Empty if none is related. */
export function similarResourceHint(name: string, resources: readonly string[]): string {
  const similar = resources.find((each) => each !== name && isRelated(name, each));
  return similar === undefined ? '' : ` (did you mean '${similar}'?)`;
}

/** People forget the final slash of a directory, or name one file of several. */
function isRelated(name: string, resource: string): boolean {
  const [, dir, names] = /^(.*\/)\{(.*)\}$/.exec(resource) ?? [];
  if (names?.split(',').some((each) => dir + each === name)) return true;
  return resource.startsWith(name) || (resource.endsWith('/') && name.startsWith(resource));
}
