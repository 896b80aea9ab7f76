import { Networks } from '@tserf/core/internal';

/** An iptables rule. */
export interface Rule {
  readonly chain: string;
  /** How many packets have matched. */
  readonly packets: number;
  /** The rule in `iptables` syntax, without the chain. */
  readonly text: string;
}

/** An iptables table. */
export interface RuleTable {
  /** The default policy of each built-in chain. */
  readonly policies: ReadonlyMap<string, string>;
  readonly rules: readonly Rule[];
}

/** A packet that is forwarded between two interfaces. */
export interface ForwardedPacket {
  readonly in: string;
  readonly out: string;
  /** Must be in the same address family as the rules. */
  readonly from: string;
  readonly to: string;
  readonly protocol: 'tcp' | 'udp';
}

export interface Verdict {
  readonly isAccepted: boolean;
  /** The matching rule, or `undefined` if the chain's policy applied. */
  readonly rule: Rule | undefined;
}

/** Parses the output of `iptables-save -c` for one table. */
export function parseRules(text: string): RuleTable {
  const policies = new Map<string, string>();
  const rules: Rule[] = [];
  for (const line of text.split('\n')) {
    const policy = /^:(\S+) (ACCEPT|DROP)/.exec(line);
    if (policy !== null) policies.set(policy[1] ?? '', policy[2] ?? '');
    const rule = /^\[(\d+):\d+\] -A (\S+) (.*)$/.exec(line);
    if (rule === null) continue;
    rules.push({ packets: Number(rule[1]), chain: rule[2] ?? '', text: rule[3] ?? '' });
  }
  return { policies, rules };
}

/**
 * Evaluates the rules for the first packet of a connection, as the kernel would. Skips rules that
 * match on anything other than interface, address, protocol or connection state, because they only
 * apply to specific packets, such as those for published ports.
 */
export function forward(table: RuleTable, packet: ForwardedPacket): Verdict {
  const verdict = follow(table, 'FORWARD', packet, new Set());
  return verdict ?? { isAccepted: table.policies.get('FORWARD') !== 'DROP', rule: undefined };
}

function follow(
  table: RuleTable,
  chain: string,
  packet: ForwardedPacket,
  callers: ReadonlySet<string>,
): Verdict | undefined {
  // The kernel rejects loops between chains, but these rules may not have come from the kernel.
  if (callers.has(chain)) return undefined;
  for (const rule of table.rules) {
    if (rule.chain !== chain) continue;
    const { target, isGoto } = actionOf(rule.text, packet) ?? {};
    if (target === undefined) continue;
    if (target === 'RETURN') return undefined;
    if (target === 'ACCEPT') return { isAccepted: true, rule };
    if (target === 'DROP' || target === 'REJECT') return { isAccepted: false, rule };
    const verdict = follow(table, target, packet, new Set([...callers, chain]));
    if (verdict !== undefined || isGoto) return verdict;
  }
  return undefined;
}

interface Action {
  /** A verdict, a chain, or a non-terminating target such as `LOG`. */
  readonly target: string;
  /** Whether the rule uses `-g`, so that the packet doesn't return to this chain. */
  readonly isGoto: boolean;
}

/** Returns the rule's action, or `undefined` if the rule doesn't match the packet. */
function actionOf(text: string, packet: ForwardedPacket): Action | undefined {
  const words = withoutComment(text).split(' ');
  for (let at = 0; at < words.length; at++) {
    const isNegated = words[at] === '!';
    if (isNegated) at++;
    const option = words[at];
    const value = words[at + 1] ?? '';
    if (option === '-j' || option === '-g') return { target: value, isGoto: option === '-g' };
    const isMatch = matches(option, value, packet);
    if (isMatch === undefined || isMatch === isNegated) return undefined;
    at++;
  }
  return undefined;
}

/** Strips the rule's comment, which may contain spaces and words that look like options. */
export function withoutComment(text: string): string {
  return text.replace(/-m comment --comment (?:"(?:[^"\\]|\\.)*"|\S+) ?/, '');
}

function matches(
  option: string | undefined,
  value: string,
  packet: ForwardedPacket,
): boolean | undefined {
  switch (option) {
    case '-i':
      return isInterface(value, packet.in);
    case '-o':
      return isInterface(value, packet.out);
    case '-s':
      return isIn(value, packet.from);
    case '-d':
      return isIn(value, packet.to);
    case '-p':
      return value === packet.protocol;
    case '--ctstate':
    case '--state':
      return value.split(',').includes('NEW');
    // `-m` only loads a match module and isn't a condition itself.
    case '-m':
      return true;
    default:
      return undefined;
  }
}

/**
 * Whether the address is in the network. Returns `undefined` for notations that only iptables
 * supports, such as non-contiguous masks.
 */
function isIn(network: string, address: string): boolean | undefined {
  try {
    return new Networks([network]).includes(address);
  } catch {
    return undefined;
  }
}

/**
 * Whether an interface name matches a pattern. For example, `br+` matches all names that start with
 * `br`.
 */
function isInterface(pattern: string, name: string): boolean {
  return pattern.endsWith('+') ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}
