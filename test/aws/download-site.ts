import { execFileSync } from 'node:child_process';
import { readFileSync, realpathSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, dirname, join } from 'node:path';
import { pack, published } from '../../tools/release/npm-packages.mjs';

/**
 * Serves what a new machine downloads: Node.js and this repository's packed packages. It also acts
 * as an npm registry that has no tserf packages and redirects everything else to the real registry.
 */
export class DownloadSite {
  readonly packageUrls: readonly string[];
  readonly #server: Server;

  /** Starts the site, keeping its files in `dir`. */
  static async start(dir: string): Promise<DownloadSite> {
    packNode(dir);
    const sources = published.map((each) => each.dir);
    const tarballs = await pack(sources, dir);
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    return new DownloadSite(dir, server, [...tarballs.values()]);
  }

  private constructor(dir: string, server: Server, tarballs: readonly string[]) {
    this.#server = server;
    const registry = execFileSync('npm', ['config', 'get', 'registry'], {
      encoding: 'utf8',
    }).trim();
    this.packageUrls = tarballs.map((path) => `${this.url}/files/${basename(path)}`);
    server.on('request', ({ url = '' }, response) => {
      if (url.startsWith('/files/')) response.end(readFileSync(join(dir, basename(url))));
      else if (/^\/@?tserf/.test(url)) response.writeHead(404).end();
      else response.writeHead(302, { location: new URL(url.slice(1), registry).href }).end();
    });
  }

  /** The registry URL. The Node.js release is under `/files`. */
  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}

/** Packs the Node.js that runs the tests in the layout of an official release. */
function packNode(dir: string): void {
  const release = `node-${process.version}-linux-${process.arch}`;
  const npm = dirname(dirname(realpathSync(join(dirname(process.execPath), 'npm'))));
  const script = `
    mkdir -p "$1/bin" "$1/lib/node_modules"
    cp "$2" "$1/bin/node"
    cp -r "$3" "$1/lib/node_modules/npm"
    ln -s ../lib/node_modules/npm/bin/npm-cli.js "$1/bin/npm"
    tar -I 'gzip -1' -cf "$1.tar.gz" "$1"
    rm -r "$1"
    sha256sum "$1.tar.gz" > SHASUMS256.txt`;
  execFileSync('sh', ['-euc', script, 'sh', release, process.execPath, npm], { cwd: dir });
}
