import { controlLines, readJson } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import type { LogLine, LogOptions } from '../app/app.js';
import { instancesOf } from './processes.js';

/**
 * The JSON output of `journalctl`. A message that contains control characters is an array of bytes.
 */
const entrySchema = z.object({
  __REALTIME_TIMESTAMP: z.string(),
  _PID: z.string().optional(),
  UNIT: z.string().optional(),
  _SYSTEMD_UNIT: z.string().optional(),
  SYSLOG_IDENTIFIER: z.string().optional(),
  MESSAGE: z.union([z.string(), z.array(z.number())]),
});

/** To systemd, a job's whole run is its start. It also misses the files of jobs that have ended. */
const misleading = /^Failed to start tserf-app-job-|: Failed to open \/run\/systemd\/transient\//;

export interface JournalEntry extends LogLine {
  /** The entry was logged by systemd about the unit, not by the app. */
  readonly isFromSystemd: boolean;
}

/** The journal of an app's processes and jobs, oldest first. */
export async function* readJournal(
  app: string,
  { lines, follows, process: only, signal }: LogOptions,
  instances = only === undefined ? [] : instancesOf(only),
): AsyncGenerator<JournalEntry> {
  const request = ['app', follows ? 'follow' : 'log', app, String(lines), ...instances];
  const unitPattern = new RegExp(
    `^tserf-app-(?:run|job)-([a-z][a-z0-9-]{0,19})(?:_2)?@${app}(?:\\.service)?$`,
  );
  try {
    for await (const line of controlLines(request, { signal })) {
      const entry = readJson(entrySchema, line);
      const isCut = entry === undefined && line.startsWith('{') && !line.endsWith('}');
      if (isCut) yield { text: '(message too long to show)', isFromSystemd: false };
      if (entry === undefined) continue;
      const { MESSAGE: message } = entry;
      const isFromSystemd = entry._PID === '1';
      const units = isFromSystemd ? [entry.UNIT] : [entry._SYSTEMD_UNIT, entry.SYSLOG_IDENTIFIER];
      const [process] = units.flatMap((unit = '') => unitPattern.exec(unit)?.[1] ?? []);
      // The user ID may have belonged to an app that has been removed.
      if (process === undefined || (isFromSystemd && misleading.test(String(message)))) continue;
      yield {
        process,
        atMs: Number(entry.__REALTIME_TIMESTAMP) / 1_000,
        text: typeof message === 'string' ? message : Buffer.from(message).toString(),
        isFromSystemd,
      };
    }
  } catch (error) {
    if (!follows || !signal.aborted) throw error;
  }
}

/**
 * Selects the output that explains why an app is unhealthy. This is the output of the last process
 * that exited or, if none has exited, everything since the last deliberate restart.
 */
export function failureOutput(entries: readonly JournalEntry[]): string[] {
  let runs: string[][] = [[]];
  let isCrashLoop = false;
  for (const { text, isFromSystemd } of entries) {
    if (!isFromSystemd) runs.at(-1)?.push(text);
    else if (text.includes('Main process exited')) {
      runs.at(-1)?.push(text.replace(/^\S+: /, ''));
      runs.push([]);
    } else if (text.includes('Scheduled restart job')) isCrashLoop = true;
    else if (text.startsWith('Started ')) {
      if (!isCrashLoop) runs = [[]];
      isCrashLoop = false;
    }
  }
  return runs.at(-2) ?? runs[0] ?? [];
}
