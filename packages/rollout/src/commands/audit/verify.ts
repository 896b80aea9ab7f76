import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { errorText } from '@tserf/agent/experimental';
import {
  type AgentContext,
  CommandError,
  formatTable,
  type Result,
  showValue,
  toJson,
} from '@tserf/command';
import { configDir } from '@tserf/command/signing';
import { parseTrust, readTrustFiles } from '@tserf/signing';
import { checkLog, type LogReport } from './check-log.js';
import type { verifyFlags } from './verify-flags.js';

type Context = AgentContext<typeof verifyFlags>;

/** Implements `tserf history -verify`. */
export async function verifyHistory(context: Context, sinceMs: number): Promise<Result> {
  const { args, flags, io } = context;
  const operators = flags.operators ?? join(configDir(io.env), 'operators');
  const files = { operators, revokedKeys: flags['revoked-keys'] };
  const trust = await readTrustFiles(files)
    .then((texts) => parseTrust(texts, files))
    .catch((error) => {
      const remedy = flags.operators ? '' : ' (specify your own copy with -operators)';
      throw new CommandError(errorText(error) + remedy);
    });
  const rules = { trust, sinceMs, trustDomain: flags['trust-domain'] };
  const logs: LogReport[] = [];
  for (const path of args)
    logs.push(await checkLog(path, path === '-' ? io.input : createReadStream(path), rules));
  return resultOf(logs);
}

function resultOf(logs: readonly LogReport[]): Result {
  const rows = logs.map(({ source, valid, refused, invalid }) => [source, valid, refused, invalid]);
  const problems = logs.flatMap(({ source, problems }) =>
    problems.map(({ line, problem }) => `${source}${line ? `:${line}` : ''}: ${problem}`),
  );
  const ok = problems.length === 0;
  const lines = ok ? ['No invalid records'] : problems;
  const table = formatTable(['LOG', 'VALID', 'REFUSED', 'INVALID'], rows);
  const text = [table, '', ...lines.map(showValue)].join('\n');
  return { text, json: toJson({ ok, logs }), exitCode: ok ? 0 : 1 };
}
