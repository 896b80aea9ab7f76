import { placeText } from '../../config/origin.js';
import { embeddedReferences, unexpandedVariables } from '../../config/reference-mistakes.js';
import { referenceOf } from '../../config/references.js';
import { childOf, type Problem, type SourceValue } from '../../config/source-tree.js';
import { type SettingsLayer, settingRows } from './agent-config.js';
import { secretOption } from './exposed-secrets.js';

/** In scripts, and in most options of plugins, a `$` may be meant for a shell or a template. */
const withScripts = ['handlers', 'event_handlers'];

/** Warns about the values in a file that are valid, but probably don't mean what was intended. */
export function referenceWarnings(layer: SettingsLayer): string[] {
  if (layer.file === undefined) return [];
  const { path, root } = layer.file;
  const settings = root.type === 'map' ? root.entries : [];
  const plainValues = [
    ...settings.filter(({ key }) => !withScripts.includes(key)).map(({ value }) => value),
    ...secretsAndUrlsIn(childOf(root, 'handlers')?.value),
  ];
  return [
    ...embeddedReferences(root),
    ...plainValues.flatMap(unexpandedVariables),
    ...contentsAsPaths(root),
  ].map(({ at, text }) => `Warning: in ${placeText(path, at)}, ${text}`);
}

function secretsAndUrlsIn(value: SourceValue | undefined): SourceValue[] {
  if (value?.type === 'list') return value.items.flatMap(secretsAndUrlsIn);
  if (value?.type !== 'map') return [];
  return value.entries.flatMap(({ key, value }) =>
    value.type === 'scalar' && (key === 'url' || key === 'topic' || secretOption.test(key))
      ? value
      : secretsAndUrlsIn(value),
  );
}

function contentsAsPaths(root: SourceValue): Problem[] {
  return settingRows.flatMap(([key, { type }]) => {
    const reference = referenceOf(childOf(root, key)?.value);
    if (type !== 'file' || !reference?.text.startsWith('${file:')) return [];
    const text = `'${key}' is a path, which is read from ${reference.text} (to use that file itself, write only its path)`;
    return { at: reference.at, text };
  });
}
