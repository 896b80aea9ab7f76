import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { expect } from 'vitest';
import { entryPoints } from '../../tools/build/entry-points.mjs';
import { npm } from '../../tools/release/npm-packages.mjs';
import { pnpmPath } from '../../tools/test/components.mjs';
import { blocksOf, fileOf, root, saveFile } from '../harness/pages.ts';
import { run } from '../harness/processes.ts';

interface RunOptions {
  readonly environment?: NodeJS.ProcessEnv;
  /** Runs in a private network, where the default ports are free. */
  readonly isIsolated?: boolean;
}

/** A user's project, outside the repository. */
export class Project {
  readonly dir: string;

  /** Creates an empty project in a new directory in `parent`. */
  constructor(parent: string) {
    this.dir = mkdtempSync(join(parent, 'project-'));
    writeFileSync(join(this.dir, 'package.json'), '{ "private": true, "type": "module" }\n');
  }

  /** Follows the output of `npm run pack`, and returns the paths that the registry was asked for. */
  async follow(instructions: string, manager: 'npm' | 'pnpm'): Promise<readonly string[]> {
    const [copy, npmInstall, overrides = '', pnpmAdd] = instructions
      .split('\n\n')
      .filter((paragraph) => /^( |overrides:)/.test(paragraph));
    if (manager === 'pnpm') writeFileSync(join(this.dir, 'pnpm-workspace.yaml'), overrides);

    const registry = (await npm('config', 'get', 'registry')).trim();
    const requests: string[] = [];
    const proxy = createServer(({ url = '' }, response) => {
      requests.push(url);
      if (url.includes('tserf')) response.writeHead(404).end();
      else response.writeHead(302, { location: new URL(url.slice(1), registry).href }).end();
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    try {
      await this.#shell(`${copy}\n${manager === 'npm' ? npmInstall : pnpmAdd}`, {
        environment: {
          npm_config_registry: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
          npm_config_audit: 'false',
        },
      });
    } finally {
      proxy.close();
    }
    return requests;
  }

  /** Runs the first example in a README, beside the files that it shows, and returns its output. */
  async runExample(page: string, options: RunOptions = {}): Promise<string> {
    const blocks = blocksOf(page).filter(({ language }) => ['ts', 'sh'].includes(language));
    const files = blocks.flatMap((block) => fileOf(block) ?? []);
    for (const file of files) saveFile(this.dir, file);
    const example = blocks.find((block) => fileOf(block) === undefined);
    if (example === undefined) throw new Error(`${page} has no example in a ts or sh block`);
    if (example.language === 'sh') return this.#shell(example.text, options);
    await this.#compile(example.text, root);
    const { environment = {} } = options;
    return this.#shell('node program.js', { ...options, environment });
  }

  /** Compiles every installed entry point with the `@types/node` of the project in `typesDir`. */
  async checkTypes(typesDir: string): Promise<void> {
    const plugins = readdirSync(join(root, 'packages/handlers/src'))
      .filter((name) => name !== 'shared')
      .map((name) => `@tserf/handlers/${name}`);
    const imports = [...entryPoints().map(({ specifier }) => specifier), ...plugins]
      .filter((specifier) => existsSync(join(this.dir, 'node_modules', ...specifier.split('/', 2))))
      .map((specifier) => `import type {} from '${specifier}';`);
    expect(imports).not.toEqual([]);
    await this.#compile(imports.join('\n'), typesDir);
  }

  /** Runs a script that must succeed, and returns its output. */
  async #shell(script: string, options: RunOptions = {}): Promise<string> {
    const dirs = [
      join(this.dir, 'node_modules/.bin'),
      dirname(process.execPath),
      dirname(pnpmPath),
    ];
    const environment = {
      ...options.environment,
      PATH: [...dirs, process.env['PATH']].join(':'),
      // Under `npm test --silent`, a failed installation would otherwise not say why.
      npm_config_loglevel: 'error',
    };
    const commands = `cd '${this.dir}'\n${script}`;
    const { code, stdout, stderr } = options.isIsolated
      ? await run('unshare', ['-Urn', 'bash', '-ec', `ip link set lo up; ${commands}`], environment)
      : await run('bash', ['-ec', commands], environment);
    expect(code, stdout + stderr).toBe(0);
    return stdout;
  }

  async #compile(source: string, typesDir: string): Promise<void> {
    const compilerOptions = {
      strict: true,
      skipLibCheck: false,
      target: 'es2024',
      lib: ['es2024'],
      module: 'nodenext',
      types: ['node'],
      typeRoots: [join(typesDir, 'node_modules/@types')],
    };
    const config = { compilerOptions, files: ['program.ts'] };
    writeFileSync(join(this.dir, 'program.ts'), source);
    writeFileSync(join(this.dir, 'tsconfig.json'), JSON.stringify(config));
    await this.#shell(`node '${join(root, 'node_modules/typescript/bin/tsc')}'`);
  }
}
