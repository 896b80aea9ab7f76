import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { errorText } from '@tserf/agent/plugin';
import type { Outcome, Result } from '@tserf/command';
import {
  type AgentContext,
  CommandError,
  formatTable,
  showValue,
  toJson,
  withAgent,
} from '@tserf/command';
import {
  type AskNode,
  askAllOperators,
  configDir,
  type NodeReport,
  nodeAsker,
  signCommand,
} from '@tserf/command/signing';
import {
  type AuditPage,
  auditQuery,
  auditSubject,
  newTickets,
  parseAuditPage,
  parseTrust,
  readTrustFiles,
} from '@tserf/signing';
import { checkLog, type LogReport } from './check-log.js';
import type { verifyFlags } from './verify-flags.js';

type Context = AgentContext<typeof verifyFlags>;

/** `tserf history -verify`. Returns the exit code. */
export async function verifyHistory(context: Context, sinceMs: number): Promise<Outcome> {
  const { args, flags, io } = context;
  const operators = flags.operators ?? join(configDir(io.env), 'operators');
  const files = { operators, revokedKeys: flags['revoked-keys'] };
  const trust = await readTrustFiles(files)
    .then((texts) => parseTrust(texts, files))
    .catch((error) => {
      const remedy = flags.operators ? '' : ' (name your own copy with -operators)';
      throw new CommandError(errorText(error) + remedy);
    });
  const rules = { trust, sinceMs, cluster: flags['trust-domain'] };
  const logs: LogReport[] = [];
  for (const path of args)
    logs.push(await checkLog(path, path === '-' ? io.input : createReadStream(path), rules));
  if (args.length > 0) return resultOf(logs, []);

  return withAgent(context, 'Error asking for the audit logs', async (client) => {
    const members = await askAllOperators(client);
    const hasLog = ({ report, problem }: NodeReport) => (report ?? problem) !== undefined;
    if (!members.some(hasLog)) throw new CommandError("no member has the setting 'operators'");
    const { ticketKey, ticketFor } = newTickets();
    const command = await signCommand(context, client, { ...auditSubject, to: {}, ticketKey });
    const send = nodeAsker(client, auditQuery);
    const ask: AskNode = (node, page) => send(node, { ...page, command, ticket: ticketFor(node) });
    const checks = members
      .filter(hasLog)
      .map((each) => checkLog(each.node, pagesOf(each, ask), rules));
    const without = members.filter((each) => !hasLog(each)).map(({ node }) => node);
    return resultOf(await Promise.all(checks), without);
  });
}

/** 256 MiB. A member could send pages for ever. */
const pageLimit = 1_024;

async function* pagesOf({ node, problem }: NodeReport, ask: AskNode): AsyncGenerator<Uint8Array> {
  if (problem !== undefined) throw new Error(problem);
  let first: AuditPage | undefined;
  for (let offset = 0, count = 0; count < pageLimit; count += 1) {
    const answer = (await ask(node, { offset })) ?? (await ask(node, { offset }));
    if (answer === undefined) throw new Error('no answer');
    const page = parseAuditPage(answer.text);
    if (page === undefined)
      throw new Error('the answer cannot be read (is another version of tserf running there?)');
    if (page.problem !== undefined) throw new Error(page.problem);
    first ??= page;
    if (page.inode !== first.inode) throw new Error('the log was rotated meanwhile (try again)');
    const bytes = Buffer.from(page.bytes, 'base64');
    if (bytes.length === 0) return;
    offset += bytes.length;
    yield bytes;
  }
  throw new Error('the log is too long (copy the file, and give it as an argument)');
}

function resultOf(logs: readonly LogReport[], without: readonly string[]): Result {
  const rows = logs.map(({ source, valid, refused, invalid }) => [source, valid, refused, invalid]);
  const problems = logs.flatMap(({ source, problems }) =>
    problems.map(({ line, problem }) => `${source}${line ? `:${line}` : ''}: ${problem}`),
  );
  const ok = problems.length === 0;
  const lines = [
    ...(without.length > 0 ? [`No audit log on ${without.join(', ')}`] : []),
    ...(ok ? ['No invalid record'] : problems),
  ];
  const table = formatTable(['LOG', 'VALID', 'REFUSED', 'INVALID'], rows);
  const text = [table, '', ...lines.map(showValue)].join('\n');
  return { text, json: toJson({ ok, logs, without }), exitCode: ok ? 0 : 1 };
}
