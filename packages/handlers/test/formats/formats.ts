// Finds everything that one version of tserf writes and another has to read.

import { readdirSync, readFileSync } from 'node:fs';
import type { Protocol, StateFormat, z } from '@tserf/agent/plugin';
import { agentProtocol } from '../../../agent/src/main/agent-queries.js';
import { maintenanceProtocol } from '../../../agent/src/maintenance/protocol.js';
import { controlSchema } from '../../../rollout/src/protocol/control.js';
import { dryRunSpecSchema, specSchema } from '../../../rollout/src/protocol/spec.js';
import { fileContentSchema, originalContentSchema } from '../../src/config-push/file-content.js';
import { filesContentSchema, imageContentSchema } from '../../src/deploy/app/release.js';
import { termsSchema as runTerms } from '../../src/deploy/console/protocol.js';
import { termsSchema as logsTerms } from '../../src/deploy/logs/protocol.js';
import { termsSchema as removalTerms } from '../../src/deploy/removal/protocol.js';
import { grantContentSchema, secretsContentSchema } from '../../src/deploy/secrets/protocol.js';
import { termsSchema as execTerms } from '../../src/exec/protocol.js';

const packagesUrl = new URL('../../../', import.meta.url);

/** Has a directory for each released commit and `current`, with one file for each kind of `Fixture`. */
export const recordedUrl = new URL('recorded/', import.meta.url);

export type Fixture = {
  'state-files': { readonly name: string; readonly file: unknown };
  inputs: { readonly name: string; readonly query: string; readonly payload: string };
  replies: { readonly name: string; readonly payload: string };
  contents: { readonly name: string; readonly content: unknown };
  commands: { readonly name: string; readonly text: string };
  stores: {
    readonly name: string;
    readonly manifest: string;
    readonly entries: readonly unknown[];
    /** The files of the store by name, in Base64. */
    readonly packs: Readonly<Record<string, string>>;
  };
};

export const storeLimits = { maxEntries: 100, maxBytes: 10_000_000 };

/** The fields of each kind of signed command, except for those that have no schema. */
export const commandSchemas: Readonly<Record<string, z.ZodType<object>>> = {
  spec: specSchema,
  preview: dryRunSpecSchema,
  control: controlSchema,
  exec: execTerms,
  run: runTerms,
  logs: logsTerms,
  removal: removalTerms,
};

export const contentSchemas: Readonly<Record<string, z.ZodType>> = {
  files: filesContentSchema,
  image: imageContentSchema,
  secrets: secretsContentSchema,
  grant: grantContentSchema,
  push: fileContentSchema,
  pushOriginal: originalContentSchema,
};

/** Returns every state format in the source, by the name under which it is exported. */
export async function stateFormats(): Promise<Map<string, StateFormat<unknown>>> {
  const formats = new Map<string, StateFormat<unknown>>();
  for (const url of ['agent', 'rollout', 'handlers'].flatMap(sourceFiles)) {
    const code = readFileSync(url, 'utf8').replace(/^\s*(\/?\*|\/\/).*/gm, '');
    const count = code.match(/\bkind: '(cache|record)'(,| \})/g)?.length ?? 0;
    if (count === 0) continue;
    const expectedSize = formats.size + count;
    for (const [name, value] of Object.entries(await import(url.pathname)))
      if (['cache', 'record'].includes(Object(value).kind)) formats.set(name, Object(value));
    if (formats.size !== expectedSize)
      throw new Error(`export each state format of ${url.pathname} under a name of its own`);
  }
  return formats;
}

/** Returns the requests and queries of the agent and of all built-in plugins. */
export async function declaredCalls() {
  const protocols: Protocol[] = [agentProtocol, maintenanceProtocol];
  for (const url of sourceFiles('handlers')) {
    if (!/\/src\/[^/]+\/index\.ts$/.test(url.pathname)) continue;
    const { default: plugin } = await import(url.pathname);
    if (plugin?.protocol !== undefined) protocols.push(plugin.protocol);
  }
  const calls = protocols.flatMap(({ requests, queries }) => [
    ...Object.values(requests),
    ...Object.values(queries),
  ]);
  // All kinds of rollout share the same calls, so one copy of each is enough.
  const distinct = calls.filter(
    (call) => call === calls.find(({ name, input }) => name === call.name && input === call.input),
  );
  return new Map(distinct.map((call) => [`${call.plugin} ${call.kind} ${call.name}`, call]));
}

function sourceFiles(name: string): URL[] {
  const dir = new URL(`${name}/src/`, packagesUrl);
  const paths = readdirSync(dir, { recursive: true, encoding: 'utf8' });
  return paths.sort().flatMap((path) => (path.endsWith('.ts') ? new URL(path, dir) : []));
}
