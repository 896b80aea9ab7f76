import { Networks } from '@tserf/core/internal';

/** One rule of the kernel's packet filter. */
export interface Rule {
  readonly chain: string;
  /** How many packets have matched. */
  readonly packets: number;
  /** The rule as `iptables` takes it, without the chain. */
  readonly text: string;
}

/** One table of the packet filter. */
export interface RuleTable {
  /** What happens at the end of a chain; only chains of the kernel have a policy. */
  readonly policies: ReadonlyMap<string, string>;
  readonly rules: readonly Rule[];
}

/** A packet that is forwarded between two interfaces. */
export interface Passage {
  readonly in: string;
  readonly out: string;
  /** Addresses of the same kind as the rules. */
  readonly from: string;
  readonly to: string;
  readonly protocol: 'tcp' | 'udp';
}

export interface Verdict {
  readonly isAccepted: boolean;
  /** The rule that decided; `undefined` if the policy of the chain did. */
  readonly rule: Rule | undefined;
}

/** Reads the output of `iptables-save -c` for one table. */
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
 * Follows the rules as the kernel does for the first packet of a connection. Rules with conditions about anything but
 * interfaces, addresses, protocols and connections apply to some packets only, such as those to published ports, and are
 * skipped.
 */
export function forward(table: RuleTable, passage: Passage): Verdict {
  const verdict = follow(table, 'FORWARD', passage, new Set());
  return verdict ?? { isAccepted: table.policies.get('FORWARD') !== 'DROP', rule: undefined };
}

function follow(
  table: RuleTable,
  chain: string,
  passage: Passage,
  callers: ReadonlySet<string>,
): Verdict | undefined {
  // The kernel refuses circles, but this text may come from elsewhere.
  if (callers.has(chain)) return undefined;
  for (const rule of table.rules) {
    if (rule.chain !== chain) continue;
    const { target, isGoto } = actionOf(rule.text, passage) ?? {};
    if (target === undefined) continue;
    if (target === 'RETURN') return undefined;
    if (target === 'ACCEPT') return { isAccepted: true, rule };
    if (target === 'DROP' || target === 'REJECT') return { isAccepted: false, rule };
    const verdict = follow(table, target, passage, new Set([...callers, chain]));
    if (verdict !== undefined || isGoto) return verdict;
  }
  return undefined;
}

interface Action {
  /** A verdict, a chain, or something that does not end the packet's way, such as `LOG`. */
  readonly target: string;
  /** The packet does not come back from the chain. */
  readonly isGoto: boolean;
}

/** What a rule does with the packet; `undefined` if it does not apply. */
function actionOf(text: string, passage: Passage): Action | undefined {
  const words = withoutComment(text).split(' ');
  for (let at = 0; at < words.length; at++) {
    const isNegated = words[at] === '!';
    if (isNegated) at++;
    const option = words[at];
    const value = words[at + 1] ?? '';
    if (option === '-j' || option === '-g') return { target: value, isGoto: option === '-g' };
    const isMatch = matches(option, value, passage);
    if (isMatch === undefined || isMatch === isNegated) return undefined;
    at++;
  }
  return undefined;
}

/** A comment may contain blanks and words that look like options. */
export function withoutComment(text: string): string {
  return text.replace(/-m comment --comment (?:"(?:[^"\\]|\\.)*"|\S+) ?/, '');
}

function matches(option: string | undefined, value: string, passage: Passage): boolean | undefined {
  switch (option) {
    case '-i':
      return isInterface(value, passage.in);
    case '-o':
      return isInterface(value, passage.out);
    case '-s':
      return isIn(value, passage.from);
    case '-d':
      return isIn(value, passage.to);
    case '-p':
      return value === passage.protocol;
    case '--ctstate':
    case '--state':
      return value.split(',').includes('NEW');
    // Loads the module of the next condition, or of none.
    case '-m':
      return true;
    default:
      return undefined;
  }
}

/** `undefined` for networks that only iptables knows, such as those with gaps in their mask. */
function isIn(network: string, address: string): boolean | undefined {
  try {
    return new Networks([network]).includes(address);
  } catch {
    return undefined;
  }
}

/** `br+` stands for all names that begin with `br`. */
function isInterface(pattern: string, name: string): boolean {
  return pattern.endsWith('+') ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}
