// Piscina loads this module into each thread of `runJob`.
import { existsSync } from 'node:fs';
import { largeBuffer } from '@tserf/core/free-bytes';
import { errorCode, errorText } from '@tserf/core/internal';
import { move, transferableSymbol, valueSymbol } from 'piscina';
import { shareInstallation } from '../installation.js';

export interface JobTask {
  readonly url: string;
  /** The name of the exported function. */
  readonly name: string;
  readonly input: unknown;
}

/** Errors are passed as plain data, because cloning one would drop its `code`. */
export type JobOutcome =
  | { readonly result: unknown }
  | { readonly error: { readonly message: string; readonly code: string | undefined } };

const modules = new Map<string, Readonly<Record<string, unknown>>>();

export async function run({ url, name, input }: JobTask): Promise<unknown> {
  const exported = (modules.get(url) ?? (await load(url)))[name];
  if (typeof exported !== 'function') throw new Error(`${url} exports no function '${name}'`);
  try {
    const result = await exported(input);
    if (result instanceof Uint8Array) return withBytes(result, (bytes) => bytes);
    if (result?.bytes instanceof Uint8Array)
      return withBytes(result.bytes, (bytes) => ({ ...result, bytes }));
    return { result } satisfies JobOutcome;
  } catch (error) {
    return { error: { message: errorText(error), code: errorCode(error) } } satisfies JobOutcome;
  }
}

function withBytes(view: Uint8Array, resultOf: (bytes: Uint8Array) => unknown): unknown {
  // Cloning a view would copy its whole buffer, of which it may be a tiny part.
  const bytes = largeBuffer(view).length > 0 ? view : new Uint8Array(view);
  const outcome: JobOutcome = { result: resultOf(bytes) };
  return move({ [valueSymbol]: outcome, [transferableSymbol]: largeBuffer(bytes) });
}

async function load(url: string): Promise<Readonly<Record<string, unknown>>> {
  const source = url.replace(/\.([cm]?)js$/, '.$1ts');
  const isUnbuilt =
    url.startsWith('file:') && !existsSync(new URL(url)) && existsSync(new URL(source));
  const found = isUnbuilt ? source : url;
  await shareInstallation(found);
  const module = await import(found);
  modules.set(url, module);
  return module;
}
