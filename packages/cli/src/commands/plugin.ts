import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path';
import {
  bool,
  commandTable,
  defineCommand,
  defineCommandGroup,
  printLine,
  showText,
} from '@tserf/command';
import { errorText, publishedRelease, shellPath } from '@tserf/core/internal';
import type { Catalog } from '../discovery/catalog.js';
import { commandName } from '../discovery/manifest.js';
import { pluginPackage, type Scaffold } from '../scaffold/plugin-package.js';

export const pluginCommand = (catalog: Catalog) =>
  defineCommandGroup({
    name: 'plugin',
    description:
      'Tools for plugin authors. To list the plugins that an agent runs, use "tserf handlers".',
    commands: commandTable({
      new: ['Scaffolds a new plugin package', async () => newCommand(catalog)],
    }),
  });

const newCommand = (catalog: Catalog) =>
  defineCommand({
    usage: 'plugin new [options] name',
    description:
      'Creates a directory with a working plugin package in TypeScript and its Vitest tests, and prints the next steps. The name may be a path. Existing files are never replaced.',
    flags: {
      command: bool('Also generate a "tserf NAME" command.', false),
      javascript: bool('Write JavaScript instead of TypeScript.', false),
    },
    examples: [
      ['tserf plugin new greeter', 'Create the package in ./greeter.'],
      ['tserf plugin new -command plugins/backup', 'Create a package with its own command.'],
    ],
    async run({ flags, args: [dir = ''], io }) {
      const refuse = (problem: string) => {
        printLine(io.stderr, `Error: ${showText(problem)}`);
        return 1;
      };
      // Strip the `tserf-` prefix, which is added to the package name later.
      const name = basename(dir).replace(/^tserf-/, '');
      if (!commandName.test(name))
        return refuse(
          `invalid name '${name}' (use up to 32 lowercase letters, digits and "-", as in my-plugin)`,
        );
      if (flags.command && (name === 'help' || catalog.find(name) !== undefined))
        return refuse(`the command "tserf ${name}" already exists (choose another name)`);

      const scaffold: Scaffold = {
        name,
        hasCommand: flags.command,
        isTypeScript: !flags.javascript,
        ...ownPackages(dir),
      };
      const files = pluginPackage(scaffold);
      try {
        if (existsSync(dir) && readdirSync(dir).length > 0) return refuse(`${dir} already exists`);
        mkdirSync(dir, { recursive: true });
        for (const [file, text] of files) writeFileSync(join(dir, file), text, { flag: 'wx' });
      } catch (error) {
        return refuse(errorText(error));
      }
      printLine(io.stdout, `Created ${dir} with ${[...files.keys()].join(', ')}.`);
      printLine(io.stdout, nextSteps(dir, scaffold));
      return 0;
    },
  });

function nextSteps(dir: string, { name, hasCommand, isTypeScript }: Scaffold): string {
  const path = isAbsolute(dir) ? join(dir) : `.${sep}${join(dir)}`;
  const source = isTypeScript ? 'index.ts' : 'index.js';
  const module = [path, source].join(sep);
  const lines = [
    '',
    'Install its types and run its tests:',
    '',
    `  (cd ${shellPath(path)} && npm install && npm test)`,
    '',
    'Try it in a small cluster:',
    '',
    `  tserf dev -use=${shellPath(module)}`,
    '',
    'Or add it to the configuration of an agent, and start or reload the agent:',
    '',
    '  handlers:',
    `    - use: ${module}`,
    '      with: { greeting: Hi }',
  ];
  if (hasCommand)
    lines.push(
      '',
      `To get "tserf ${name}", install the package alongside tserf. For a global installation:`,
      '',
      `  npm install -g ${shellPath(path)}`,
    );
  return lines.join('\n');
}

/** Returns the version of this installation's packages, and where npm can install them from. */
function ownPackages(dir: string): Pick<Scaffold, 'version' | 'sourceOf'> {
  const manifestOf = (name: string) =>
    createRequire(import.meta.url).resolve(`${name}/package.json`);
  const { version } = JSON.parse(readFileSync(manifestOf('@tserf/agent'), 'utf8'));
  // A clone may be ahead of the release, so its plugins link to it.
  const isClone = !manifestOf('@tserf/agent').split(sep).includes('node_modules');
  const isOnNpm = !isClone && publishedRelease() !== undefined;
  return {
    version,
    // Both npm and pnpm link a bare path. With `file:`, pnpm would ask the registry for the
    // package's own tserf dependencies.
    sourceOf: (name) => (isOnNpm ? `^${version}` : linkTo(dirname(manifestOf(name)), dir)),
  };
}

/** A link within one project is relative, so that it also works in a colleague's checkout. */
export function linkTo(packageDir: string, from: string): string {
  const [project = ''] = packageDir.split(`${sep}node_modules${sep}`);
  const isInProject = resolve(from).startsWith(project + sep);
  return isInProject ? relative(from, packageDir).replaceAll(sep, '/') : packageDir;
}
