/**
 * Whether an agent keeps strangers out by default: machines without the gossip key, and other local
 * users. An agent without `handlers:` and `operators` keeps Serf's open defaults instead, so that it
 * can replace Serf. This follows the configuration, and not the plugins that are loaded.
 */
export function hasClosedDefaults(config: {
  readonly handlers?: readonly unknown[] | undefined;
  readonly operators?: string | undefined;
}): boolean {
  return Boolean(config.handlers?.length || config.operators);
}
