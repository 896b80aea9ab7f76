// Piscina loads this module into each thread of `runJob`.
import { shareInstallation } from '../installation.js';

export interface JobTask {
  readonly url: string;
  /** Of the exported function. */
  readonly name: string;
  readonly input: unknown;
}

const modules = new Map<string, Readonly<Record<string, unknown>>>();

export async function run({ url, name, input }: JobTask): Promise<unknown> {
  const exported = (modules.get(url) ?? (await load(url)))[name];
  if (typeof exported !== 'function') throw new Error(`${url} exports no function '${name}'`);
  return exported(input);
}

async function load(url: string): Promise<Readonly<Record<string, unknown>>> {
  await shareInstallation(url);
  const module = await import(url);
  modules.set(url, module);
  return module;
}
