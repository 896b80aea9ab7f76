import type { GroupRule, NetworkInterface, Permission, SecurityGroup } from './group.js';

/** A rule to add or remove. */
export type GroupChange =
  | { readonly type: 'revoke'; readonly rule: GroupRule }
  | { readonly type: 'allow'; readonly groupId: string; readonly permission: Permission };

export interface GroupView {
  readonly groups: readonly SecurityGroup[];
  readonly interfaces: readonly NetworkInterface[];
  /** The quota of rules per group, direction and IP version, or `undefined` if unknown. */
  readonly ruleLimit?: number | undefined;
  readonly gossipPort: number;
}

/**
 * Groups that are evaluated together: either a single group or all groups of a network interface.
 */
export interface GroupSet {
  readonly groups: readonly SecurityGroup[];
  readonly interfaces: readonly NetworkInterface[];
}

/** Returns each group on its own, plus every combination attached to a network interface. */
export function groupSets({ groups, interfaces }: GroupView): readonly GroupSet[] {
  const byId = new Map(groups.map((group) => [group.id, group]));
  const users = new Map<string, NetworkInterface[]>(groups.map(({ id }) => [id, []]));
  for (const networkInterface of interfaces) {
    const key = networkInterface.groups.toSorted().join(' ');
    const found = users.get(key);
    if (found === undefined) users.set(key, [networkInterface]);
    else found.push(networkInterface);
  }
  return [...users]
    .map(([key, interfaces]) => ({
      groups: key.split(' ').flatMap((id) => byId.get(id) ?? []),
      interfaces,
    }))
    .filter((set) => set.groups.length > 0);
}

/** Returns a copy of the view with the change applied. */
export function changeView(view: GroupView, change: GroupChange): GroupView {
  const groupId = change.type === 'revoke' ? change.rule.groupId : change.groupId;
  const changed = (rules: readonly GroupRule[]) =>
    change.type === 'revoke'
      ? rules.filter((rule) => rule !== change.rule)
      : [...rules, { ...change.permission, id: 'new', groupId }];
  const groups = view.groups.map((group) =>
    group.id === groupId ? { ...group, rules: changed(group.rules) } : group,
  );
  return { ...view, groups };
}
