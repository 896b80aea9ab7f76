import { cp, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { OperationError } from '@tserf/core/internal';
import type Docker from 'dockerode';
import { toOperationError } from '../engine/engine-error.js';
import { labels } from '../inventory/find.js';
import { hasImage, runDocker, type TransferOptions } from './docker-program.js';
import { copyInstalledPackages } from './installed-packages.js';

/** The Dockerfile, and the files that it copies. */
const imageDir = fileURLToPath(new URL('../../image', import.meta.url));

export interface OwnImageOptions extends TransferOptions {
  /** The directory of an installed package `tserf`. The image gets this version. */
  readonly tserf: string;
  /** Directories of installed packages with plugins for the agent. */
  readonly plugins?: readonly string[] | undefined;
  /** An image with Node.js, and with Alpine's `apk` or a program `tini`. */
  readonly base?: string | undefined;
  /** Names for the image. By default one such as `tserf:0.1.0`. */
  readonly names?: readonly string[] | undefined;
}

/** Returns the name of tserf's own image. Builds it first if this engine does not have it. */
export async function ownImage(docker: Docker, options: OwnImageOptions): Promise<string> {
  const name = await ownImageName(options.tserf);
  return (await hasImage(docker, name)) ? name : buildOwnImage(docker, options);
}

/**
 * Builds an image of tserf with the program `docker`, and returns its first name. Nothing is downloaded except the base image if it
 * is missing. Rejects with `OperationError`.
 */
export async function buildOwnImage(docker: Docker, options: OwnImageOptions): Promise<string> {
  const { tserf, plugins = [], base = 'node:24-alpine', names = [] } = options;
  const [name = await ownImageName(tserf), ...more] = names;
  const context = await mkdtemp(join(tmpdir(), 'tserf-image-'));
  try {
    await cp(imageDir, context, { recursive: true });
    await copyInstalledPackages([tserf, ...plugins], context);
    const tags = [name, ...more].map((tag) => `--tag=${tag}`);
    const settings = [`--build-arg=BASE=${base}`, `--label=${labels.image}=true`];
    await runDocker(docker, ['build', '--force-rm', ...settings, ...tags, context], options);
    return name;
  } catch (error) {
    const { code, message, remedy } = toOperationError(error);
    if (code === 'ABORTED' || code === 'UNREACHABLE') throw toOperationError(error);
    throw new OperationError(code, `cannot build the image ${name} from ${base}: ${message}`, {
      cause: error,
      remedy:
        remedy ?? 'choose another image with Node.js: tserf docker image build -tserf -base=IMAGE',
    });
  } finally {
    await rm(context, { recursive: true, force: true });
  }
}

/** The name that the image of an installed tserf has by default. */
export async function ownImageName(tserf: string): Promise<string> {
  const { version } = JSON.parse(await readFile(join(tserf, 'package.json'), 'utf8'));
  return `tserf:${version}`;
}
