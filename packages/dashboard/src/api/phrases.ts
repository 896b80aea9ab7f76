// The wording that the page and `tserf timeline` share.

/** Formats an integer, such as `1,000`. */
export const figure = (value: number) => value.toLocaleString('en');

/** Formats a count, such as `1 node` or `2 nodes`. */
export const count = (value: number, noun = 'node') =>
  `${figure(value)} ${noun}${value === 1 ? '' : 's'}`;

export const capitalize = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

/** Returns the parts of a list such as `a, b and c` or `a, b, c and 9 more`. */
export function listParts<Item>(items: readonly Item[]): (Item | string)[] {
  const shown =
    items.length > 4 ? [...items.slice(0, 3), `${figure(items.length - 3)} more`] : items;
  return shown.flatMap((item, index) =>
    index === 0 ? [item] : [index === shown.length - 1 ? ' and ' : ', ', item],
  );
}

/** Formats a release, such as `shop 2.8.0`. A file path is shortened to its base name. */
export const releaseName = (name: string, version = '') =>
  `${name.slice(name.lastIndexOf('/') + 1)} ${version}`.trim();
