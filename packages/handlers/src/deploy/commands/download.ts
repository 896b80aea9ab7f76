import { createWriteStream } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { after, escapeCredentials, reasonOf } from '@tserf/agent/experimental';
import { httpRequest, redactUrl, TserfError } from '@tserf/agent/plugin';
import { CommandError } from '@tserf/command';
import { showBytes } from '@tserf/command/experimental';
import type { ProgressBar } from '@tserf/command/terminal';

/** A download fails when nothing has arrived for this long. */
const stallMs = 60_000;

export function isUrl(source: string): boolean {
  return /^[a-z][a-z\d+.-]+:\/\//i.test(source);
}

/** Whether an on-path attacker could tamper with a download from this URL. */
function isUnprotected(source: string): boolean {
  if (!URL.canParse(source)) return false;
  const { protocol, hostname } = new URL(source);
  return protocol === 'http:' && !/^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname);
}

interface DownloadOptions {
  readonly limitBytes: number;
  readonly progress: ProgressBar;
  /** Whether a checksum will be verified. If not, redirects to plain HTTP are refused. */
  readonly isChecked: boolean;
}

/** @throws {CommandError} The message omits the URL's credentials and query. */
export async function download(url: string, path: string, options: DownloadOptions): Promise<void> {
  const { limitBytes, progress, isChecked } = options;
  const refuseUnprotected = (each: string) => {
    if (!isChecked && isUnprotected(each))
      throw new TserfError(
        'INVALID',
        'plain HTTP can be tampered with, so specify the -checksum of the archive',
      );
  };
  const stalled = new AbortController();
  const watch = () =>
    after(stallMs, () => stalled.abort(new TserfError('UNREACHABLE', 'the download has stalled')));
  let timer = watch();
  try {
    // `httpRequest` refuses an ambiguous URL, and explains why.
    refuseUnprotected(escapeCredentials(url) ?? '');
    const response = await httpRequest(url, {
      signal: stalled.signal,
      onRedirect: refuseUnprotected,
    });
    const totalBytes = Number(response.headers['content-length']) || undefined;
    async function* body() {
      if (response.status !== 200)
        throw new TserfError('FAILED', `the server responded with ${response.status}`);
      let bytes = 0;
      for await (const part of response.body) {
        timer.cancel();
        timer = watch();
        bytes += part.length;
        if (bytes > limitBytes)
          throw new TserfError('TOO_LARGE', `it is larger than ${showBytes(limitBytes)}`);
        progress.show(`downloading, ${showBytes(bytes)}`, totalBytes && bytes / totalBytes);
        yield part;
      }
    }
    await pipeline(body, createWriteStream(path)).finally(() => response.close());
  } catch (error) {
    throw new CommandError(`cannot download ${redactUrl(url)}: ${reasonOf(error)}`);
  } finally {
    timer.cancel();
  }
}
