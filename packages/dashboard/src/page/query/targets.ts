import { liveMembers, namesOf } from '../model/members.js';
import { tagOf } from '../model/tags.js';

/**
 * Parses `role=web dc=fra1` into `-to` patterns. Words without `=` are node names, which commas may
 * also separate. Repeated keys are alternatives.
 */
export function patternsOf(text: string): Record<string, string> {
  const patterns = new Map<string, string>();
  for (const [, key, value = ''] of text.matchAll(/(?=\S)(?:([^\s=]+)=)?(\S*)/g)) {
    const tag = key ?? 'name';
    // A tag's value may contain a comma, and so may a repetition such as `{1,3}`.
    const parts = tag === 'name' ? value.match(/(?:\{.*?\}|[^,])+/g) : [value.replace(/,$/, '')];
    for (const pattern of parts ?? (key ? [''] : []))
      patterns.set(tag, patterns.has(tag) ? `${patterns.get(tag)}|${pattern}` : pattern);
  }
  return Object.fromEntries(patterns);
}

/**
 * Returns the live nodes that the agent will select. Undefined if JavaScript can't parse a pattern,
 * since the agent uses Go's regex syntax.
 */
export function targetsOf(to: Readonly<Record<string, string>>): readonly string[] | undefined {
  try {
    const tests = Object.entries(to).map(([key, pattern]) => ({
      key,
      whole: new RegExp(`^(?:${pattern})$`, 'u'),
    }));
    return namesOf(
      liveMembers.value.filter((member) =>
        tests.every(({ key, whole }) =>
          whole.test(key === 'name' ? member.name : (tagOf(member, key) ?? '')),
        ),
      ),
    );
  } catch {
    return undefined;
  }
}
