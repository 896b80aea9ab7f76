import { runJob } from '@tserf/agent/plugin';
import type { IncomingFile, FetchOptions, FileRef, FileTransfer } from '@tserf/rollout';
import type { ArchiveLimits } from './options.js';
import type { DeployCommand } from './protocol.js';
import type { unpack } from './unpack.js';

/** So many archives wait for their spec at most. */
const takenLimit = 5;

/** An upload that does not go on for this long, and whose spec has not come, is deleted before the next one. */
const abandonedMs = 600_000;

/** Runs in another thread, because archives are large. */
const unpackModule = new URL('./unpack.js', import.meta.url);

export interface ArtifactsOptions {
  readonly files: FileTransfer;
  /** The option `unpack`, as it is now. */
  limits(): ArchiveLimits;
  /** The SHA-256 of the archives that apps and specs need. The others are deleted. */
  needed(): Promise<readonly string[]>;
}

/** An archive that the command line is sending. */
interface Upload {
  readonly draft: IncomingFile;
  /** When its last part arrived. */
  usedMs: number;
}

type Artifact = NonNullable<Extract<DeployCommand, { type: 'spec' }>['artifact']>;

/** The archives of releases. The coordinator gets them from the command line or from a URL; the other nodes get them from each other. */
export class Artifacts {
  /** By the name that the command line has chosen. */
  readonly #uploads = new Map<string, Upload>();
  readonly #options: ArtifactsOptions;
  /** The SHA-256 of archives that were taken, and whose spec is not known yet. */
  #taken: readonly string[] = [];

  constructor(options: ArtifactsOptions) {
    this.#options = options;
  }

  /** Takes the next part of an upload. `name` is a UUID. */
  async upload(name: string, offset: number, bytes: Uint8Array): Promise<void> {
    if (offset === 0) {
      checkStart(bytes);
      await this.#discardAbandoned();
      await this.#uploads.get(name)?.draft.discard();
      this.#uploads.set(name, { draft: this.#options.files.begin(), usedMs: performance.now() });
    }
    const upload = this.#uploads.get(name);
    if (upload?.draft.sizeBytes !== offset)
      throw new Error(
        'a part of the upload is missing: the agent has restarted, or the disk is full',
      );
    upload.usedMs = performance.now();
    await upload.draft.write(bytes).catch((error) => {
      this.#uploads.delete(name);
      throw error;
    });
  }

  /** @throws {Error} when the artifact is not available, or has another checksum */
  async take(
    artifact: Artifact,
    { sha256, signal }: { readonly sha256: string | undefined; readonly signal: AbortSignal },
  ): Promise<FileRef> {
    const file =
      'url' in artifact
        ? await this.#download(artifact.url, signal)
        : await this.#takeUpload(artifact.upload);
    if (sha256 !== undefined && sha256 !== file.sha256)
      throw new Error(`the artifact has the checksum sha256:${file.sha256}, not sha256:${sha256}`);
    this.#taken = [...this.#taken, file.sha256];
    await this.prune();
    return file;
  }

  /** Unpacks an archive that was fetched into a new directory. Its links may lead to `links` outside of the directory. */
  async unpack(
    archive: string,
    folder: string,
    { links, signal }: { readonly links: readonly string[]; readonly signal: AbortSignal },
  ): Promise<void> {
    const input = { archive, folder, links, limits: this.#options.limits() };
    await runJob<typeof unpack>(unpackModule, 'unpack', input, { signal });
  }

  /** Resolves to the path of an archive, which another node may have to send first. */
  fetch(file: FileRef, options: FetchOptions): Promise<string> {
    return this.#options.files.fetch(file, options);
  }

  /** Deletes the archives that are no longer needed. */
  async prune(): Promise<void> {
    const needed = await this.#options.needed().catch(() => undefined);
    // The dead disk of one app must not stop the deploys of the others.
    if (needed === undefined) return;
    this.#taken = this.#taken.filter((each) => !needed.includes(each)).slice(-takenLimit);
    await this.#options.files.keepOnly([...needed, ...this.#taken]);
  }

  async #discardAbandoned(): Promise<void> {
    for (const [name, { draft, usedMs }] of this.#uploads) {
      if (performance.now() - usedMs < abandonedMs) continue;
      this.#uploads.delete(name);
      await draft.discard();
    }
  }

  #takeUpload(name: string): Promise<FileRef> {
    const upload = this.#uploads.get(name);
    if (upload === undefined) throw new Error('the agent has restarted since the upload');
    this.#uploads.delete(name);
    return this.#options.files.keep(upload.draft);
  }

  async #download(url: string, signal: AbortSignal): Promise<FileRef> {
    // Otherwise `fetch` unpacks what a server declares as compressed.
    const response = await fetch(url, { signal, headers: { 'accept-encoding': 'identity' } });
    if (!response.ok || response.body === null) {
      // Without the query, which may be a signature.
      const { origin, pathname } = new URL(url);
      throw new Error(`${origin}${pathname} answered with status ${response.status}`);
    }
    return this.#options.files.add(checked(response.body));
  }
}

async function* checked(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let isFirst = true;
  for await (const part of content) {
    if (isFirst) checkStart(part);
    isFirst = false;
    yield part;
  }
}

/** Servers answer with an HTML page when something is wrong, and some of them with status 200. */
function checkStart(part: Uint8Array): void {
  if (part[0] === 0x1f) return;
  const isPage = Buffer.from(part.subarray(0, 60)).toString('latin1').trimStart().startsWith('<');
  throw new Error(`the artifact is not a .tar.gz file${isPage ? ', but a web page' : ''}`);
}
