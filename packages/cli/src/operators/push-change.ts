import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  type AgentContext,
  bool,
  type Command,
  CommandError,
  type FlagTable,
  findTargets,
  isConfirmed,
  isoTime,
  printLine,
  type RpcClient,
  rpcTarget,
  showValue,
  signerFlags,
  text,
  toFlag,
} from '@tserf/command';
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
  overwrite: bool('Also replace files that differ from that of this agent in other lines.', false),
  path: text('PATH', "The file's path for config-push, if its option 'root' makes it another."),
  yes: bool('Do not ask in a terminal.', false),
  ...signerFlags,
} satisfies FlagTable;

type Context = AgentContext<typeof changeFlags>;

/** What the nodes say that they have. It is not signed. */
export interface CurrentFiles {
  readonly client: RpcClient;
  /** Those of the agent that the command is connected to. */
  readonly paths: TrustFiles;
  readonly texts: TrustFiles;
  /** The selected live nodes whose files can be read. */
  readonly nodes: readonly { readonly node: string; readonly texts: TrustFiles }[];
}

/** An edit of one of the files. */
export interface Change {
  readonly file: keyof TrustFiles;
  edit(text: string): string;
}

/** No failure of one node, which any member can claim, keeps a removal from the others. The push still exits with 1. */
const bestEffort = ['-canary=0', '-batch=100%', '-max-failures=65536'];

/** How many differences an error names. */
const differencesLimit = 10;

/** @throws {CommandError} If the connected agent has no operators, or cannot read them. */
export async function askFiles({ flags }: Context, client: RpcClient): Promise<CurrentFiles> {
  const own = await askOperators(client);
  if (own?.texts === undefined)
    throw new CommandError(own?.problem ?? "the agent has no setting 'operators': use another");
  const problem = problemOf(own.texts, own.files);
  if (problem !== undefined) throw new CommandError(problem);
  const { names } = await findTargets(client, flags.to);
  const nodes = (await askAllOperators(client)).flatMap(({ node, report }) =>
    report?.texts && names.includes(node) && problemOf(report.texts) === undefined
      ? { node, texts: report.texts }
      : [],
  );
  return { client, paths: own.files, texts: own.texts, nodes };
}

/**
 * Edits the file of the connected agent, shows the result, and has the command `push` sign and send it. Resolves to the exit code.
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
  if (!path) throw new CommandError("the agent has no setting 'revoked_keys'");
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
      'the nodes have different files, so nothing was changed (use the agent that has the right one, and give -overwrite; or select nodes with -to)',
    );
  }

  // The agent could have added a key of its own, and only the admin can tell.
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
  // A second connection through SSH could ask for another touch, so the push connects anew only if this one breaks.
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
    // Edits by hand need no further protection: the files of the live nodes have just been compared.
    const args = [file, `-path=${path}`, '-overwrite', ...bestEffort, ...forwarded];
    return await push.run(args, { io, connect });
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

/** One line for each line of a file that has an effect. */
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
