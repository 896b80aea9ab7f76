import { OperationError } from '@tserf/core/internal';

/** The settings of one section. A nested setting has a key such as `ec2.endpoint_url`. */
export type Section = ReadonlyMap<string, string>;

/**
 * Parses a configuration file as the AWS CLI does, and returns its sections by title.
 *
 * The SDK's parser can't be used, because it silently skips what it doesn't understand, such as
 * `region: NAME`, a key in upper case or a profile with a space in its name, and merges duplicate
 * sections. Each of those can select other credentials than the CLI's.
 *
 * @throws {OperationError} With code `INVALID`. The message never quotes a line, which may be a key.
 */
export function parseIni(text: string, file: string): ReadonlyMap<string, Section> {
  const sections = new Map<string, Section>();
  let section: Map<string, string> | undefined;
  let previous: { readonly key: string; readonly indent: number } | undefined;
  for (const [at, line] of text.split(/\r?\n/).entries()) {
    const invalid = (problem: string) =>
      new OperationError('INVALID', `${file}:${at + 1}: ${problem}`);
    if (/^\s*([#;]|$)/.test(line)) continue;
    const indent = line.search(/\S/);
    const [, title] = /^\s*\[(.+)\]/.exec(line) ?? [];
    const [, name, value = ''] = /^\s*([^=:]+?)\s*[=:](.*)$/.exec(line) ?? [];

    if (section !== undefined && previous !== undefined && indent > previous.indent) {
      // An indented line belongs to the setting above it.
      const above = section.get(previous.key);
      if (above !== '') section.set(previous.key, `${above}\n${line.trim()}`);
      else if (name === undefined) throw invalid('expected NAME = VALUE');
      else section.set(`${previous.key}.${name}`, value.trim());
    } else if (title !== undefined) {
      if (sections.has(title)) throw invalid(`the section [${title}] appears twice`);
      section = new Map();
      sections.set(title, section);
      previous = undefined;
    } else {
      if (section === undefined) throw invalid('expected a section, such as [default]');
      if (name === undefined) throw invalid('expected NAME = VALUE');
      const key = name.toLowerCase();
      if (section.has(key)) throw invalid('this setting appears twice in its section');
      section.set(key, value.trim());
      previous = { key, indent };
    }
  }
  return withDefaults(sections);
}

/** Every section inherits from `[DEFAULT]`, which is not the same as the profile `[default]`. */
function withDefaults(sections: ReadonlyMap<string, Section>): ReadonlyMap<string, Section> {
  const defaults = sections.get('DEFAULT') ?? [];
  const others = [...sections].filter(([title]) => title !== 'DEFAULT');
  return new Map(others.map(([title, own]) => [title, new Map([...defaults, ...own])]));
}
