import { OperationError } from './operation.js';

/** The metadata service responds within milliseconds if it is available at all. */
const timeoutMs = 1_000;

/** Only the user data can exceed this size. */
const sizeLimit = 16_384;

/**
 * Reads a value such as `instance-id` or `placement/region` from the EC2 instance metadata service
 * (IMDSv2). As in the AWS SDK, `AWS_EC2_METADATA_SERVICE_ENDPOINT` overrides the endpoint and
 * `AWS_EC2_METADATA_DISABLED=true` disables it. Rejects with an `OperationError`.
 */
export async function readMetadata(path: string, attempts = 3): Promise<string> {
  // An empty path would return a listing of all paths.
  if (path === '') throw new OperationError('INVALID', 'the metadata path is empty');
  if (/^true$/i.test(process.env['AWS_EC2_METADATA_DISABLED'] ?? '')) {
    throw new OperationError('UNREACHABLE', 'instance metadata is disabled', {
      remedy: 'unset AWS_EC2_METADATA_DISABLED',
    });
  }
  const address = process.env['AWS_EC2_METADATA_SERVICE_ENDPOINT'] || 'http://169.254.169.254';
  const token = await request(attempts, new URL('/latest/api/token', address), {
    method: 'PUT',
    headers: { 'x-aws-ec2-metadata-token-ttl-seconds': '60' },
  });
  const value = await request(attempts, new URL(`/latest/meta-data/${encodeURI(path)}`, address), {
    headers: { 'x-aws-ec2-metadata-token': token ?? '' },
  });
  if (value !== undefined) return value;
  throw new OperationError('NOT_FOUND', `the instance has no metadata "${path}"`, {
    remedy: path.startsWith('tags/')
      ? 'add the tag, and enable tags in the instance metadata options'
      : undefined,
  });
}

/** Resolves to undefined if there is no such value. */
async function request(attempts: number, url: URL, init: RequestInit): Promise<string | undefined> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      const signal = AbortSignal.timeout(timeoutMs);
      const response = await fetch(url, { ...init, redirect: 'error', signal });
      if (response.status === 404) return undefined;
      const text = await response.text();
      if (response.ok && text.length <= sizeLimit) return text.trim();
      throw new Error(`HTTP status ${response.status}`);
    } catch (cause) {
      if (attempt < attempts) continue;
      throw new OperationError('UNREACHABLE', 'cannot read the instance metadata', {
        cause,
        remedy: 'it is only available on Amazon EC2, and containers need a hop limit of 2',
      });
    }
  }
}
