import { systemErrorText } from '@tserf/agent/plugin';
import {
  type AuditRecord,
  parseAuditRecord,
  recordedResource,
  type Trust,
  verifyCommand,
} from '@tserf/signing';

/** What records are compared with. */
export interface Rules {
  readonly trust: Trust;
  readonly trustDomain: string | undefined;
  /** Earlier records are skipped. */
  readonly sinceMs: number;
}

/** The result for one audit log. The numbers count records. */
export interface LogReport {
  /** The path of the file. */
  readonly source: string;
  valid: number;
  /** The node did not carry out these commands, so they need no valid signature. */
  refused: number;
  invalid: number;
  /** The first invalid records. Without a line: why the log was not read to its end. */
  readonly problems: { readonly line: number | undefined; readonly problem: string }[];
}

const problemLimit = 100;

/** More characters than any record has. The rest of a line is dropped. */
const lineLimit = 1_024 * 1_024;

/** Checks an audit log, which may contain anything. Never rejects. */
export async function checkLog(
  source: string,
  chunks: AsyncIterable<Uint8Array>,
  rules: Rules,
): Promise<LogReport> {
  const report: LogReport = { source, valid: 0, refused: 0, invalid: 0, problems: [] };
  let line = 0;
  try {
    for await (const text of linesOf(chunks)) {
      line += 1;
      if (text === '') continue;
      const record = parseAuditRecord(text);
      if (record !== undefined && Date.parse(record.time) < rules.sinceMs) continue;
      const problem = record ? problemOf(record, rules) : 'the line is no audit record';
      report[problem ? 'invalid' : record?.result === 'refused' ? 'refused' : 'valid'] += 1;
      if (problem && report.invalid <= problemLimit)
        report.problems.push({ line, problem: problem.slice(0, 500) });
    }
  } catch (error) {
    report.problems.push({ line: undefined, problem: systemErrorText(error) });
  }
  return report;
}

async function* linesOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = '';
  for await (const chunk of chunks) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split('\n');
    rest = lines.pop()?.slice(0, lineLimit) ?? '';
    yield* lines;
  }
  yield rest;
}

function problemOf(record: AuditRecord, { trust, trustDomain }: Rules): string | undefined {
  const isRefused = record.result === 'refused';
  if (isRefused && record.signer === undefined) return undefined;
  if (record.result === 'tolerated') return `executed although ${record.reason}`;
  // Further lines would not be covered by the signature.
  if (record.command.includes('\n')) return 'the command has several lines';
  const { command, signer, key, refusal } = verifyCommand(
    `${record.command}\n${record.signature}`,
    trust,
  );
  if (command === undefined || (refusal !== undefined && !isRefused)) return refusal;
  const signed = {
    signer,
    key,
    action: command.action,
    resource: recordedResource(command.resource),
  };
  // A command may have been refused because it is for something else.
  const fields = [
    'signer',
    'key',
    ...(isRefused ? [] : (['action', 'resource'] as const)),
  ] as const;
  const wrong = fields.find((field) => record[field] !== signed[field]);
  if (wrong !== undefined)
    return `the ${wrong} is '${record[wrong] ?? ''}' in the record, and '${signed[wrong]}' in the signed command`;
  if (isRefused || (trustDomain ?? command.trustDomain) === command.trustDomain) return undefined;
  return `the command is for the trust domain '${command.trustDomain}'`;
}
