import { spawn } from 'node:child_process';
import { OperationError } from '@tserf/core/internal';
import type { Engine } from '../engine/engine.js';
import { toOperationError, unlessNotFound } from '../engine/engine-error.js';

/** Options for building or pulling an image. */
export interface TransferOptions {
  readonly signal?: AbortSignal | undefined;
  /** Receives the output of the `docker` CLI. */
  readonly onOutput?: ((bytes: Uint8Array) => void) | undefined;
}

/**
 * When to pull an image: only if the engine doesn't have it, never, or always, to get the latest
 * version of its tag.
 */
export type PullPolicy = 'missing' | 'never' | 'always';

/** How much output is kept. This is more than enough to contain the reason for a failure. */
const keptCharacters = 4_096;

/**
 * Runs the `docker` CLI against an engine. The CLI has the registry credentials and can build
 * images. Rejects with an `OperationError` that contains the last line of output.
 */
export async function runDocker(
  docker: Engine,
  args: readonly string[],
  { signal, onOutput }: TransferOptions,
): Promise<void> {
  let printed = '';
  const child = spawn('docker', args, {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: docker.endpoint.env,
    signal,
  });
  for (const output of [child.stdout, child.stderr]) {
    output.on('data', (bytes: Buffer) => {
      printed = (printed + bytes).slice(-keptCharacters);
      onOutput?.(bytes);
    });
  }
  const code = await new Promise<number | null>((resolve, reject) => {
    child.once('error', reject).once('close', resolve);
  }).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw toOperationError(error);
    throw new OperationError('UNREACHABLE', 'the docker CLI is not installed', {
      cause: error,
      remedy: 'install it to build and pull images: https://docs.docker.com/engine/install',
    });
  });
  if (code === 0) return;
  const reason = printed.trim().split('\n').at(-1) || `docker exited with code ${code}`;
  throw new OperationError('FAILED', reason);
}

export async function hasImage(docker: Engine, image: string): Promise<boolean> {
  return (await unlessNotFound(docker.getImage(image).inspect())) !== undefined;
}

/**
 * Whether an image has to be pulled. Rejects with `OperationError` if it is missing and the policy
 * is `never`.
 */
export async function needsDownload(
  docker: Engine,
  image: string,
  pull: PullPolicy = 'missing',
): Promise<boolean> {
  if (pull === 'always') return true;
  if (await hasImage(docker, image)) return false;
  if (pull === 'missing') return true;
  throw new OperationError('NOT_FOUND', `no image "${image}" on ${docker.name}`, {
    remedy: `docker pull ${image}`,
  });
}

/** Pulls an image. Rejects with `OperationError`. */
export async function pullImage(
  docker: Engine,
  image: string,
  options: TransferOptions,
): Promise<void> {
  try {
    await runDocker(docker, ['pull', image], options);
  } catch (error) {
    const { code, message, remedy } = toOperationError(error);
    if (code !== 'FAILED') throw error;
    const text = `no image "${image}" on ${docker.name}, and docker cannot pull it: ${message}`;
    throw new OperationError('NOT_FOUND', text, { cause: error, remedy });
  }
}
