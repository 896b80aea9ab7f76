/** The global options of the `docker` CLI that take the next word as their value. */
const optionWithValue = /^(-D?[cHl]|--?(config|context|host|log-level|tls(cacert|cert|key)))$/;

const destructiveCommands = ['rm', 'rmi', 'remove', 'kill', 'prune', 'down'];

/** The command groups that act on an engine, unlike `context`, for example. */
const engineGroups =
  /^(builder|config|container|image|network|node|plugin|secret|service|stack|system|volume)$/;

/** Splits a command line of the `docker` CLI into its global options and the command. */
export function splitGlobalOptions(args: readonly string[]) {
  let at = 0;
  while (args[at]?.startsWith('-')) at += optionWithValue.test(args[at] ?? '') ? 2 : 1;
  return { options: args.slice(0, at), command: args.slice(at) };
}

/** Whether a command of the `docker` CLI removes or kills something on an engine. */
export function isDestructive([name = '', ...args]: readonly string[]): boolean {
  // Compose has options of its own before its command.
  const subcommands = name === 'compose' ? args : engineGroups.test(name) ? args.slice(0, 1) : [];
  return [name, ...subcommands].some((word) => destructiveCommands.includes(word));
}
