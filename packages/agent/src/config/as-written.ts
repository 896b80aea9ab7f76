// Where a plugin's schema expects text, a number or a boolean is the text as it is written. The agent's
// own settings declare that with `isVerbatim`.

import { type Definition, formsIn, formsOf, isOpaque } from './schema-shape.js';
import type { SourceValue } from './source-tree.js';

/** Converts a syntax tree to plain values. With `texts`, `1.10`, `007` and `False` stay as they are. */
export function dataOf(node: SourceValue, form: 'values' | 'texts'): unknown {
  if (node.type === 'list') return node.items.map((item) => dataOf(item, form));
  if (node.type === 'map')
    return Object.fromEntries(node.entries.map(({ key, value }) => [key, dataOf(value, form)]));
  return form === 'texts' && hasOwnSpelling(node) ? node.source : node.value;
}

/** Whether a tree has a number or a boolean whose spelling its value would lose. */
export function hasOwnSpelling(node: SourceValue): boolean {
  if (node.type === 'list') return node.items.some(hasOwnSpelling);
  if (node.type === 'map') return node.entries.some(({ value }) => hasOwnSpelling(value));
  return isScalar(node.value) && String(node.value) !== node.source;
}

/** @param texts The same data from `dataOf` with `texts`, if that differs. */
export function asWritten(schema: object | undefined, given: unknown, texts = given): unknown {
  return convert(formsOf(schema), given, texts, 'item');
}

function convert(
  forms: readonly Definition[],
  given: unknown,
  texts: unknown,
  role: 'option' | 'item',
): unknown {
  if (isScalar(given)) {
    const text = String(texts ?? given);
    return takesText(forms, given, text, role) ? text : given;
  }
  const innerRole = forms.some(({ shape }) => shape !== undefined) ? 'option' : 'item';
  const inner = (key: string, value: unknown) =>
    convert(formsIn(forms, key), value, Object(texts)[key], innerRole);
  if (forms.length === 0) return given;
  if (Array.isArray(given)) return given.map((item, index) => inner(String(index), item));
  // A program may pass instances of classes as options.
  if (!given || Object.getPrototypeOf(given) !== Object.prototype) return given;
  return Object.fromEntries(Object.entries(given).map(([key, value]) => [key, inner(key, value)]));
}

function takesText(
  forms: readonly Definition[],
  value: number | boolean,
  text: string,
  role: 'option' | 'item',
): boolean {
  const has = (...types: string[]) => forms.some(({ type = '' }) => types.includes(type));
  // No number can hold such an ID.
  if (/^\d+$/.test(text) && !Number.isSafeInteger(value) && has('unknown', 'any')) return true;
  // `build: false` may be meant to turn the option off, so it remains an error.
  if (!has('string', 'enum') || (value === false && role === 'option')) return false;
  const takesValue = forms.some(isOpaque) || has(typeof value, 'literal');
  const takesAnyText = forms.some(
    ({ type, checks = [] }) => type === 'string' && checks.length === 0,
  );
  return !takesValue || (text !== String(value) && takesAnyText);
}

function isScalar(value: unknown): value is number | boolean {
  return typeof value === 'number' || typeof value === 'boolean';
}
