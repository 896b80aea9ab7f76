/** Formats a number with thousands separators, such as `14,933`. */
export function showCount(count: number): string {
  return count.toLocaleString('en-US');
}

/** Formats a size in decimal units, such as `91 bytes`, `12 kB` or `1.4 MB`. */
export function showBytes(bytes: number): string {
  if (bytes < 1_000) return `${bytes} bytes`;
  const units = ['kB', 'MB', 'GB', 'TB'];
  let value = bytes / 1_000;
  while (value >= 999.5 && units.length > 1) {
    value /= 1_000;
    units.shift();
  }
  return `${value.toFixed(value < 9.95 ? 1 : 0)} ${units[0]}`;
}
