import { cp, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { OperationError } from '@tserf/core/internal';
import type { Engine } from '../engine/engine.js';
import { toOperationError } from '../engine/engine-error.js';
import { labels } from '../inventory/find.js';
import { hasImage, runDocker, type TransferOptions } from './docker-cli.js';
import { copyInstalledPackages } from './installed-packages.js';

/** The Dockerfile, and the files that it copies. */
const imageDir = fileURLToPath(new URL('../../image', import.meta.url));

export interface OwnImageOptions extends TransferOptions {
  /** The directory of the installed `tserf` package to put in the image. */
  readonly tserf: string;
  /** Directories of installed plugin packages to include. */
  readonly plugins?: readonly string[] | undefined;
  /** A base image with Node.js and either `apk` or `tini`. Defaults to `node:26-alpine`. */
  readonly base?: string | undefined;
  /** Tags for the image. Defaults to `tserf:<version>`. */
  readonly names?: readonly string[] | undefined;
}

/** Returns the name of the tserf image, after building it if the engine doesn't have it. */
export async function ownImage(docker: Engine, options: OwnImageOptions): Promise<string> {
  const name = await ownImageName(options.tserf);
  return (await hasImage(docker, name)) ? name : buildOwnImage(docker, options);
}

/**
 * Builds a tserf image with the `docker` CLI and returns its first tag. Only the base image is
 * pulled, if it is missing. Rejects with `OperationError`.
 */
export async function buildOwnImage(docker: Engine, options: OwnImageOptions): Promise<string> {
  const { tserf, plugins = [], base = 'node:26-alpine', names = [] } = options;
  const [name = await ownImageName(tserf), ...more] = names;
  const context = await mkdtemp(join(tmpdir(), 'tserf-image-'));
  try {
    await cp(imageDir, context, { recursive: true });
    await copyInstalledPackages([tserf, ...plugins], context);
    const tags = [name, ...more].map((tag) => `--tag=${tag}`);
    const settings = [`--build-arg=BASE=${base}`, `--label=${labels.image}=true`];
    await runDocker(docker, ['build', '--force-rm', ...settings, ...tags, context], options);
  } catch (error) {
    const { code, message, remedy } = toOperationError(error);
    if (code === 'ABORTED' || code === 'UNREACHABLE') throw toOperationError(error);
    throw new OperationError(code, `cannot build the image ${name} from ${base}: ${message}`, {
      cause: error,
      remedy:
        remedy ??
        'choose another base image with Node.js: tserf docker image build -tserf -base=IMAGE',
    });
  } finally {
    await rm(context, { recursive: true, force: true });
  }
  if (await hasImage(docker, name)) return name;
  // A builder of Buildx can be anywhere, and may keep its result to itself.
  throw new OperationError('FAILED', `docker built ${name}, but not on ${docker.name}`, {
    remedy: 'select the builder of this engine; "docker buildx ls" lists them',
  });
}

/** Returns the default image name for the `tserf` package installed in the given directory. */
export async function ownImageName(tserf: string): Promise<string> {
  const { version } = JSON.parse(await readFile(join(tserf, 'package.json'), 'utf8'));
  return `tserf:${version}`;
}
