import { readFileSync } from 'node:fs';

let version: string | undefined;

/** Returns the version of tserf, which all of its packages share. */
export function tserfVersion(): string {
  // The relative path is the same from `src/common` and from `dist/bundle`.
  version ??= String(
    JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')).version,
  );
  return version;
}

/** Tells the sender of a message what this node's version of tserf can't do. */
export function unsupportedText(node: string, what: string): string {
  return `${node} runs tserf ${tserfVersion()}, and does not support ${what}`;
}
