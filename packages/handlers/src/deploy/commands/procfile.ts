import { decodeText, memberSelector } from '@tserf/agent/experimental';
import { CommandError, type RpcClient } from '@tserf/command';
import type { Patterns } from '@tserf/command/experimental';
import type { FileSet } from '@tserf/rollout/commands';
import { definitionLimitBytes } from '../app/definition.js';
import { inspectionProtocol } from '../app/inspection.js';
import { definitionFile } from '../app/names.js';

/**
 * Refuses a release that has a Procfile instead of a definition, unless its nodes need none.
 *
 * @throws {CommandError} With the equivalent definition.
 */
export async function refuseProcfile(
  files: FileSet,
  { client, app, to }: { readonly client: RpcClient; readonly app: string; readonly to: Patterns },
): Promise<void> {
  const { entries } = files.contents;
  const entry = entries.find(({ path }) => path === 'Procfile');
  if (entry?.type !== 'file' || entry.size > definitionLimitBytes) return;
  if (entries.some(({ path }) => path === definitionFile)) return;
  const procfile = decodeText(Buffer.concat(entry.sha256.map((hash) => files.read(hash))), 'none');
  const definition = definitionFromProcfile(procfile);
  if (definition === undefined || !(await needsDefinition(client, app, to))) return;
  throw new CommandError(
    `nothing was sent, because the release has a Procfile, but no ${definitionFile}. Save this as ${definitionFile} next to it, and add a 'build' if the app has dependencies to install:\n\n${definition}`,
  );
}

/** Returns the text of the equivalent definition, or undefined if there is no process. */
export function definitionFromProcfile(procfile: string): string | undefined {
  const commands = new Map<string, string>();
  for (const line of procfile.split('\n')) {
    const [, name, command] = /^([A-Za-z][\w-]*):\s*(.+)$/.exec(line.trim()) ?? [];
    if (name !== undefined && command !== undefined) commands.set(name, command);
  }
  const migrate = commands.get('release');
  commands.delete('release');
  if (commands.size === 0) return undefined;
  const processes = [...commands].map(
    ([name, command]) => `  ${processNameOf(name)}: ${scalarOf(command)}`,
  );
  const lines = [...(migrate ? [`migrate: ${scalarOf(migrate)}`] : []), 'run:', ...processes];
  return lines.join('\n');
}

function processNameOf(name: string): string {
  return name.toLowerCase().replaceAll('_', '-').slice(0, 20);
}

/** Quotes a command, unless YAML is sure to read it as it is. */
function scalarOf(command: string): string {
  const isPlain = /^[A-Za-z./][ -~]* [ -~]*$/.test(command) && !/:( |$)| #/.test(command);
  return isPlain ? command : JSON.stringify(command);
}

/** A node that doesn't answer refuses the release later, if it needs a definition. */
async function needsDefinition(client: RpcClient, app: string, to: Patterns): Promise<boolean> {
  const selected = (await client.members()).filter(await memberSelector(to));
  const nodes = selected.flatMap(({ name, status }) => (status === 'alive' ? name : []));
  if (nodes.length === 0) return false;
  const { needsDefinition: query } = inspectionProtocol.queries;
  for await (const reply of client.ask(query, { app }, { nodes, timeoutMs: 3_000 }))
    if (reply.status === 'ok' && reply.output) return true;
  return false;
}
