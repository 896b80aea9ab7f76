import { readFileSync, writeFileSync } from 'node:fs';

/** Inputs from earlier runs, by target, in base64. */
const path = new URL('../vectors/fuzz.json', import.meta.url);

export function readCorpus(): Map<string, Uint8Array[]> {
  const texts: Record<string, string[]> = JSON.parse(readFileSync(path, 'utf8'));
  return new Map(Object.entries(texts).map(([target, inputs]) => [target, inputs.map(fromText)]));
}

export function writeCorpus(corpus: ReadonlyMap<string, readonly Uint8Array[]>): void {
  const texts = Object.fromEntries(
    [...corpus].map(([target, inputs]) => [target, inputs.map(toText).sort()]),
  );
  writeFileSync(path, `${JSON.stringify(texts, null, 1)}\n`);
}

export function toText(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64');
}

/** Decodes a corpus entry into a plain Uint8Array, like the chunks that a socket delivers. */
export function fromText(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'base64'));
}
