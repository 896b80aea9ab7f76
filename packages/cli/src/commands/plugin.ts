import { existsSync, mkdirSync, realpathSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join, resolve } from 'node:path';
import {
  bool,
  commandTable,
  defineCommand,
  defineCommandGroup,
  printLine,
  showText,
} from '@tserf/command';

const pluginNew = defineCommand({
  usage: 'plugin new [options] name',
  description:
    'Writes a handler plugin that works, and a test for it, and says how to run both. Existing files are not replaced. The name may include a directory.',
  flags: {
    typescript: bool(
      'Write TypeScript, which Node.js runs from version 22.18 on, and a tsconfig.json if there is none.',
      false,
    ),
  },
  examples: [['tserf plugin new greeter', 'Writes greeter.mjs and greeter.test.mjs.']],
  async run({ flags, args, io }) {
    const refuse = (problem: string) => {
      printLine(io.stderr, `Error: ${showText(problem)}`);
      return 1;
    };
    const [path = ''] = args;
    const name = basename(path);
    if (!/^[a-z][a-z0-9-]*$/.test(name))
      return refuse(`invalid name '${name}' (use small letters, digits and "-", as in my-handler)`);

    const folder = dirname(path);
    const extension = flags.typescript ? 'mts' : 'mjs';
    const module = `${name}.${extension}`;
    const test = `${name}.test.${extension}`;
    const texts = new Map([
      [join(folder, module), pluginText(name)],
      [join(folder, test), testText(name, module)],
    ]);
    const existing = [...texts.keys()].find((file) => existsSync(file));
    if (existing !== undefined) return refuse(`${existing} exists already`);
    try {
      mkdirSync(folder, { recursive: true });
      for (const [file, text] of texts) writeFileSync(file, text);
      const settings = join(folder, 'tsconfig.json');
      if (flags.typescript && !existsSync(settings)) writeFileSync(settings, tsconfig);
    } catch (error) {
      return refuse((error as Error).message);
    }

    const install = await installCommand(folder, [
      '@tserf/agent',
      'zod',
      ...(flags.typescript ? ['typescript', '@types/node'] : []),
    ]);
    const steps = [
      `Wrote ${join(folder, module)} and ${join(folder, test)}. Next:`,
      '',
      ...(install === undefined ? [] : [`  ${install}`]),
      ...(flags.typescript ? [`  npx tsc --noEmit -p ${folder}`] : []),
      `  node --test ${join(folder, test)}`,
      '',
      'To use it, add it to the configuration of an agent, and start or reload the agent:',
      '',
      '  handlers:',
      `    - use: ./${module}`,
      '      with: { greeting: Hi }',
    ];
    const { typescript } = process.features as { typescript?: string | false };
    if (flags.typescript && !typescript)
      steps.push('', `Node.js ${process.version} does not run TypeScript: use 22.18 or later.`);
    printLine(io.stdout, steps.join('\n'));
    return 0;
  },
});

export const command = defineCommandGroup({
  name: 'plugin',
  description:
    'Helps to write plugins, which handle events. "tserf handlers" shows those of an agent.',
  commands: commandTable({
    new: ['Writes a plugin to start from, and its test', async () => pluginNew],
  }),
});

/** The command that installs those of `packages` that the folder lacks; undefined when it has them all. */
async function installCommand(
  folder: string,
  packages: readonly string[],
): Promise<string | undefined> {
  const from = createRequire(resolve(folder, 'package.json'));
  const missing = packages.filter((name) => {
    try {
      from.resolve(`${name}/package.json`);
      return false;
    } catch {
      return true;
    }
  });
  if (missing.length === 0) return undefined;
  // In a clone of the repository, the packages are folders outside of node_modules.
  const own = dirname(
    realpathSync(createRequire(import.meta.url).resolve('@tserf/agent/package.json')),
  );
  const isClone = !own.includes('node_modules');
  const sources = missing.map((name) => (isClone && name === '@tserf/agent' ? own : name));
  return `npm install ${sources.join(' ')}`;
}

function pluginText(name: string): string {
  return `import { defineHandler } from '@tserf/agent/plugin';
import { z } from 'zod';

export default defineHandler({
  name: '${name}',
  // The events that it gets, unless the configuration has others.
  on: ['member-join', 'user:${name}', 'query:${name}'],
  // What the configuration may contain under \`with:\`.
  options: z.strictObject({
    greeting: z.string().default('Hello'),
  }),
  // Runs when the agent starts. The functions below share its variables.
  setup({ options, log }) {
    let greeted = 0;
    return {
      onMembers({ members }) {
        for (const { name } of members) log.info(\`\${options.greeting}, \${name}!\`);
        greeted += members.length;
      },
      onUser({ text }) {
        log.info(\`received: \${text}\`);
      },
      // What it returns is the answer of this node.
      onQuery: () => \`greeted: \${greeted}\`,
      // Close here what setup has opened.
      stop() {},
    };
  },
});
`;
}

function testText(name: string, module: string): string {
  return `import assert from 'node:assert/strict';
import test from 'node:test';
import { TestHandler, testMember } from '@tserf/agent/testing';
import plugin from './${module}';

test('greets members that join, and counts them', async (t) => {
  const handler = await TestHandler.start(plugin, { options: { greeting: 'Hi' } });
  t.after(() => handler.stop());

  await handler.join(testMember({ name: 'web-1' }));

  assert.deepEqual(handler.log, ['INFO Hi, web-1!']);
  assert.equal(await handler.query('${name}'), 'greeted: 1');
});
`;
}

/** Checks with `npx tsc --noEmit`; `npx tsc` writes JavaScript to publish. */
const tsconfig = `{
  "compilerOptions": {
    "target": "es2023",
    "module": "nodenext",
    "types": ["node"],
    "strict": true,
    "skipLibCheck": true,
    "erasableSyntaxOnly": true,
    "rewriteRelativeImportExtensions": true,
    "declaration": true,
    "outDir": "dist"
  }
}
`;
