import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readInventory } from '@tserf/agent/experimental';
import {
  type AgentContext,
  bool,
  type Command,
  CommandError,
  type FlagTable,
  findTargets,
  isConfirmed,
  printLine,
  type RpcClient,
  showValue,
  signerFlags,
  text,
  toFlag,
} from '@tserf/command';
import { isoTime, rpcTarget } from '@tserf/command/experimental';
import { askAllOperators, askOperators } from '@tserf/command/signing';
import { errorText } from '@tserf/core/internal';
import {
  fingerprintOf,
  parseTrust,
  readStamp,
  type TrustFiles,
  withPrecondition,
} from '@tserf/signing';

export const changeFlags = {
  ...toFlag,
  overwrite: bool(
    'Replace the file even on nodes whose copy differs from the one on this agent.',
    false,
  ),
  path: text(
    'PATH',
    "Path under which config-push knows the file. Only needed if that plugin's 'root' option changes the path.",
  ),
  yes: bool('Do not prompt for confirmation.', false),
  ...signerFlags,
} satisfies FlagTable;

type Context = AgentContext<typeof changeFlags>;

/** The trust files as reported by the nodes. The reports are not signed. */
export interface CurrentFiles {
  readonly client: RpcClient;
  /** The connected agent's paths and file contents. */
  readonly paths: TrustFiles;
  readonly texts: TrustFiles;
  /** The selected live nodes whose files can be read. */
  readonly nodes: readonly { readonly node: string; readonly texts: TrustFiles }[];
}

/** An edit to one of the trust files. */
export interface Change {
  readonly file: keyof TrustFiles;
  edit(text: string): string;
}

/**
 * Flags that make the push continue despite failures. Any member can report a failure, and that
 * must not stop a key removal from reaching the other nodes. The push still exits with 1.
 */
const bestEffort = ['-canary=0', '-batch=100%', '-max-failures=65536'];

/** Maximum number of differences listed in an error. */
const differencesLimit = 10;

/** @throws {CommandError} If the connected agent has no operators, or cannot read them. */
export async function askFiles({ flags }: Context, client: RpcClient): Promise<CurrentFiles> {
  const own = await askOperators(client);
  if (own?.texts === undefined)
    throw new CommandError(
      own?.problem ?? "the agent has no 'operators' setting: connect to another agent",
    );
  const problem = problemOf(own.texts, own.files);
  if (problem !== undefined) throw new CommandError(problem);
  const { names } = await findTargets(client, flags.to);
  const nodes = (await askAllOperators(client, readInventory)).flatMap(({ node, report }) =>
    report?.texts && names.includes(node) && problemOf(report.texts) === undefined
      ? { node, texts: report.texts }
      : [],
  );
  return { client, paths: own.files, texts: own.texts, nodes };
}

/**
 * Edits the connected agent's file, shows the result, and runs the `push` command to sign and send
 * it. Resolves to the exit code.
 *
 * @throws {CommandError} If the result is invalid, or would change more than the edit on some node.
 */
export async function pushChange(
  context: Context,
  push: Command,
  current: CurrentFiles,
  { file, edit }: Change,
): Promise<number> {
  const { flags, io } = context;
  const path = current.paths[file];
  if (!path) throw new CommandError("the agent has no 'revoked_keys' setting");
  const next = edit(current.texts[file] ?? '');
  const problem = problemOf({ operators: '', [file]: next });
  if (problem !== undefined) throw new CommandError(problem);
  const nodes = current.nodes.filter(({ texts }) => texts[file] !== undefined);
  const rules = rulesOf(file, next);
  const differences = nodes.flatMap(({ node, texts }) =>
    differencesOf(node, rulesOf(file, edit(texts[file] ?? '')), rules),
  );
  if (differences.length > 0 && !flags.overwrite) {
    for (const line of differences.slice(0, differencesLimit))
      printLine(io.stderr, showValue(line));
    throw new CommandError(
      'the nodes have different files, so nothing was changed (connect to the agent that has the correct file and add -overwrite, or select nodes with -to)',
    );
  }

  // Show the whole file: a compromised agent could have added its own key, and only the admin can
  // spot that.
  for (const line of [`The new ${path}:`, ...rules.map((rule) => `  ${rule}`)])
    printLine(io.stderr, showValue(line));
  if (io.onKey && !(await isConfirmed(io, 'Sign it?', flags.yes)))
    throw new CommandError('nothing was changed');
  const stamps = [current, ...nodes].map(({ texts }) => readStamp(texts[file] ?? '')?.atMs ?? 0);
  const basisMs = stamps.reduce((latest, atMs) => Math.max(latest, atMs));
  const content = withPrecondition(next, basisMs);
  return runPush(context, push, current.client, { path: flags.path ?? path, content });
}

async function runPush(
  context: Context,
  push: Command,
  client: RpcClient,
  { path, content }: { readonly path: string; readonly content: string },
) {
  const { flags, io } = context;
  // Reuse this connection for the push unless it breaks, because a second SSH connection could
  // require another touch of a hardware key.
  const unused = [client];
  const connect = async () => unused.pop() ?? context.connect(rpcTarget(flags, io.env));
  const dir = await mkdtemp(join(tmpdir(), 'tserf-operators-'));
  try {
    const file = join(dir, 'new');
    await writeFile(file, content);
    const forwarded = [
      ...(['format', 'rpc-addr', 'identity', 'trust-domain'] as const).flatMap((name) =>
        flags[name] ? `-${name}=${flags[name]}` : [],
      ),
      ...Object.entries(flags.to).map(([key, pattern]) => `-to=${key}=${pattern}`),
    ];
    // -overwrite is safe here, because the live nodes' files were just compared for manual edits.
    const args = [file, `-path=${path}`, '-overwrite', ...bestEffort, ...forwarded];
    return await push.run(args, { io, connect });
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

/** Describes each effective line of a file, skipping comments. */
function rulesOf(file: keyof TrustFiles, content: string): string[] {
  const { signers, revoked } = parseTrust({ operators: '', [file]: content });
  const grants = signers.map(({ principals, namespaces, key, ...signer }) => {
    const from = isoTime(signer.validAfterMs);
    const until = isoTime(signer.validBeforeMs);
    const name = signer.isAuthority ? `${principals} (certificates)` : principals;
    const words = [
      fingerprintOf(key),
      name,
      namespaces,
      from && `from ${from}`,
      until && `until ${until}`,
    ];
    return words.filter(Boolean).join('  ');
  });
  return [...grants, ...revoked.map(fingerprintOf)];
}

function differencesOf(node: string, own: readonly string[], next: readonly string[]): string[] {
  return [
    ...next.filter((rule) => !own.includes(rule)).map((rule) => `${node} would also get: ${rule}`),
    ...own.filter((rule) => !next.includes(rule)).map((rule) => `${node} would also lose: ${rule}`),
  ];
}

function problemOf(texts: TrustFiles, paths?: TrustFiles): string | undefined {
  try {
    parseTrust(texts, paths);
    return undefined;
  } catch (error) {
    return errorText(error);
  }
}
