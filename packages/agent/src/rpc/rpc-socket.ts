import { once } from 'node:events';
import { existsSync, rmSync } from 'node:fs';
import { chmod, lstat, mkdir, mkdtemp, rename, rm, stat } from 'node:fs/promises';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { basename, dirname, join, resolve } from 'node:path';
import { isPrivateDir, privateDirs, privateSocketName } from '@tserf/client/protocol';
import { errorCode, systemErrorText } from '@tserf/core/internal';

/**
 * Maximum length of a socket path on macOS; Linux allows four more bytes. Node.js silently
 * truncates longer paths.
 */
const pathLimitBytes = 103;

/** The socket has its own connection limit, so that TCP clients cannot use it up. */
const maxConnections = 1_024;

type Accept = (socket: Socket) => void;

/** The Unix socket for RPC. Its file permissions determine who may connect. */
export class RpcSocket {
  readonly path: string;
  readonly server: Server;

  private constructor(path: string, accept: Accept) {
    this.path = path;
    this.server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, accept);
    this.server.maxConnections = maxConnections;
  }

  /**
   * Opens a socket, by default accessible to the agent's user and group. Creates its directory, and
   * replaces a stale socket left by a crashed agent.
   */
  static async open(path: string, accept: Accept, mode = 0o660): Promise<RpcSocket> {
    const socket = new RpcSocket(resolve(path), accept);
    try {
      if (!existsSync(dirname(socket.path))) await mkdir(dirname(socket.path), 0o750);
      await checkPlace(socket.path);
      await socket.#listen(mode);
      return socket;
    } catch (cause) {
      socket.server.close();
      throw new Error(`listen unix ${path}: ${systemErrorText(cause)}`, { cause });
    }
  }

  /**
   * Opens a socket that only the agent's user can access. Clients derive its path from the agent's
   * TCP address.
   */
  static async openPrivate(
    { host, port }: { readonly host: string; readonly port: number },
    accept: Accept,
  ): Promise<RpcSocket> {
    for (const dir of privateDirs()) {
      await mkdir(dir, 0o700).catch(() => undefined);
      if (isPrivateDir(dir))
        return RpcSocket.open(join(dir, privateSocketName(host, port)), accept, 0o600);
    }
    throw new Error(`no directory is private to this user: ${privateDirs().join(', ')}`);
  }

  /** Resolves once all clients are gone. Idempotent. */
  async close(): Promise<void> {
    if (!this.server.listening) return;
    try {
      // Remove it synchronously, because a moment later the path may belong to the next agent.
      rmSync(this.path);
    } catch {
      // A stale socket is harmless, because clients skip it.
    }
    await once(this.server.close(), 'close');
  }

  /**
   * Listens on the socket. Its initial mode depends on the umask, so it is created in a private
   * directory and moved into place after `chmod`.
   */
  async #listen(mode: number): Promise<void> {
    const dir = await mkdtemp(`${dirname(this.path)}/.s`);
    const hidden = join(dir, 's');
    try {
      if ([hidden, this.path].some((path) => Buffer.byteLength(path) > pathLimitBytes))
        throw new Error(
          `the path is too long for a socket (the limit is about ${pathLimitBytes} bytes)`,
        );
      await once(this.server.listen(hidden), 'listening');
      await chmod(hidden, mode);
      await rename(hidden, this.path);
    } finally {
      await rm(dir, { recursive: true, force: true });
    }
  }
}

/**
 * Rejects if the socket's existing directory is world-writable, like /tmp or a Kubernetes
 * `emptyDir`.
 */
export async function refusePublicDir(path: string): Promise<void> {
  if (((await stat(dirname(path))).mode & 0o002) === 0) return;
  const nested = join(dirname(path), 'tserf', basename(path));
  throw new Error(
    `other users can write to its directory (use a subdirectory, which the agent creates: ${nested})`,
  );
}

async function checkPlace(path: string): Promise<void> {
  await refusePublicDir(path);
  const { uid } = await stat(dirname(path));
  if (uid !== 0 && uid !== process.geteuid?.())
    throw new Error(
      "other users can write to its directory (choose a directory that belongs to the agent's user)",
    );
  const existing = await lstat(path).catch(() => undefined);
  if (existing === undefined) return;
  if (!existing.isSocket()) throw new Error('it exists and is not a socket (choose another path)');
  const probe = connect(path);
  const failure = await once(probe, 'connect').then(() => undefined, errorCode);
  probe.destroy();
  if (failure !== 'ECONNREFUSED')
    throw new Error('another agent is using this socket (choose another path)');
}
