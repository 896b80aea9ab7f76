import { systemErrorText } from '@tserf/agent/experimental';
import {
  type AuditRecord,
  parseAuditRecord,
  recordedResource,
  type Trust,
  verifyCommand,
} from '@tserf/signing';

/** The rules that records are checked against. */
export interface Rules {
  readonly trust: Trust;
  readonly trustDomain: string | undefined;
  /** Records older than this timestamp are skipped. */
  readonly sinceMs: number;
}

/** The result of checking one audit log. The numbers are record counts. */
export interface LogReport {
  /** The path of the file. */
  readonly source: string;
  valid: number;
  /** Commands that the node refused. They don't need a valid signature. */
  refused: number;
  invalid: number;
  /**
   * The first few invalid records. An entry without a line number explains why the log could not be
   * read to the end.
   */
  readonly problems: { readonly line: number | undefined; readonly problem: string }[];
}

const problemLimit = 100;

/** Longer than any valid record. Lines are truncated to this length. */
const lineLimit = 1_024 * 1_024;

/** Checks an untrusted audit log. Never rejects. */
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
      const problem = record ? problemOf(record, rules) : 'not a valid audit record';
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
  if (record.result === 'tolerated') return `executed even though ${record.reason}`;
  // Reject multi-line commands, because the additional lines would not be covered by the signature.
  if (record.command.includes('\n')) return 'the command spans multiple lines';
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
  // For a refused command, don't compare the action and resource, since a mismatch in either may be
  // the very reason it was refused.
  const fields = [
    'signer',
    'key',
    ...(isRefused ? [] : (['action', 'resource'] as const)),
  ] as const;
  const mismatch = fields.find((field) => record[field] !== signed[field]);
  if (mismatch !== undefined)
    return `the ${mismatch} is '${record[mismatch] ?? ''}' in the record, but '${signed[mismatch]}' in the signed command`;
  if (isRefused || (trustDomain ?? command.trustDomain) === command.trustDomain) return undefined;
  return `the command is for the trust domain '${command.trustDomain}'`;
}
