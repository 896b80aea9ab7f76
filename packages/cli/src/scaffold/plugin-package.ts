/** The parameters of the package that `tserf plugin new` generates. */
export interface Scaffold {
  /** The name of the plugin and its command. */
  readonly name: string;
  readonly hasCommand: boolean;
  readonly isTypeScript: boolean;
  /** The version of tserf. */
  readonly version: string;
  /** Returns the `devDependencies` specifier for a tserf package. */
  sourceOf(packageName: string): string;
}

/** Generates the files of a plugin package, keyed by file name. */
export function pluginPackage(scaffold: Scaffold): ReadonlyMap<string, string> {
  const { name, hasCommand, isTypeScript } = scaffold;
  const extension = isTypeScript ? 'ts' : 'js';
  const files = new Map([
    ['package.json', `${JSON.stringify(manifest(scaffold), undefined, 2)}\n`],
    [`protocol.${extension}`, protocolText(name)],
    [`index.${extension}`, pluginText(name, extension)],
    [`index.test.${extension}`, pluginTestText(extension)],
  ]);
  if (hasCommand) {
    files.set(`commands.${extension}`, commandText(name, extension));
    files.set(`commands.test.${extension}`, commandTestText(extension));
  }
  files.set(`vitest.config.${extension}`, vitestConfigText(extension));
  files.set('.gitignore', 'node_modules/\ndist/\n');
  if (isTypeScript) files.set('tsconfig.json', tsconfig);
  return files;
}

function manifest({ name, hasCommand, isTypeScript, version, sourceOf }: Scaffold): object {
  const out = isTypeScript ? './dist' : '.';
  const peers = hasCommand ? ['@tserf/agent', '@tserf/command'] : ['@tserf/agent'];
  const forPeers = (valueFor: (peer: string) => unknown) =>
    Object.fromEntries(peers.map((peer) => [peer, valueFor(peer)]));
  const command = { summary: 'Shows how many members each node has greeted', export: './commands' };
  return {
    name: `tserf-${name}`,
    version: '0.1.0',
    type: 'module',
    exports: { '.': `${out}/index.js`, ...(hasCommand && { './commands': `${out}/commands.js` }) },
    files: [isTypeScript ? 'dist' : '*.js', '!**/*.test.*', '!**/vitest.config.*'],
    ...(hasCommand && { tserf: { commands: { [name]: command } } }),
    // Node.js doesn't strip types in `node_modules`, so the package is compiled for installation.
    scripts: { ...(isTypeScript && { build: 'tsc', prepare: 'tsc' }), test: 'vitest run' },
    // Optional, so that npm doesn't install a second agent with the plugin. The running tserf
    // provides these packages. The plugin uses only their stable API, so any later version will do.
    peerDependencies: forPeers(() => `>=${version}`),
    peerDependenciesMeta: forPeers(() => ({ optional: true })),
    devDependencies: {
      ...forPeers(sourceOf),
      ...(isTypeScript && { '@types/node': '>=26', typescript: '>=5.8' }),
      vitest: '^5.1.0',
    },
  };
}

function protocolText(name: string): string {
  return `import { defineProtocol, z } from '@tserf/agent/plugin';

// The queries that the plugin responds to. The plugin and its clients import the same schemas.
export const protocol = defineProtocol({
  plugin: '${name}',
  queries: {
    count: { permission: 'read', input: z.object({}), output: z.object({ greeted: z.number() }) },
  },
});
`;
}

function pluginText(name: string, extension: string): string {
  return `import { defineHandler, z } from '@tserf/agent/plugin';
import { protocol } from './protocol.${extension}';

export default defineHandler({
  name: '${name}',
  protocol,
  // The events that it receives, unless the configuration overrides them.
  on: ['member-join', 'user:${name}'],
  // The schema of the options under \`with:\`.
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
      queries: { count: () => ({ greeted }) },
      // Release anything that setup opened.
      stop() {},
    };
  },
});
`;
}

function pluginTestText(extension: string): string {
  return `import { TestHandler, testMember } from '@tserf/agent/testing';
import { expect, onTestFinished, test } from 'vitest';
import plugin from './index.${extension}';

test('greets members that join', async () => {
  const handler = await TestHandler.start(plugin, { options: { greeting: 'Hi' } });
  onTestFinished(() => handler.stop());

  await handler.join(testMember({ name: 'web-1' }));

  expect(handler.log).toEqual(['INFO Hi, web-1!']);
});
`;
}

function commandText(name: string, extension: string): string {
  return `import { askTargets, defineAgentCommand, signerFlags, summarizeTargets, toFlag } from '@tserf/command';
import { protocol } from './protocol.${extension}';

export const command = defineAgentCommand({
  usage: '${name} [options]',
  description: 'Shows how many members each node has greeted.',
  flags: { ...toFlag, ...signerFlags },
  examples: [['tserf ${name} -to role=web', 'Query only the web servers.']],
  failure: 'Error querying the nodes',
  scope: 'cluster',
  async run(context, client) {
    // This also signs the query, if the protocol declares it as \`signed\`.
    const results = await askTargets(context, client, protocol.queries.count, {});
    return summarizeTargets(results, ({ greeted }) => \`greeted \${greeted}\`);
  },
});
`;
}

function commandTestText(extension: string): string {
  return `import { TestCluster } from '@tserf/agent/testing';
import { invokeCommand } from '@tserf/command/testing';
import { expect, onTestFinished, test } from 'vitest';
import { command } from './commands.${extension}';
import plugin from './index.${extension}';

test('prints the count of each node', async () => {
  // Real agents, in this process.
  const cluster = await TestCluster.start(plugin, { nodes: ['web-1', 'web-2'] });
  onTestFinished(() => cluster.stop());

  const { code, stdout } = await invokeCommand(command, [], { env: cluster.node('web-1').env() });

  expect(stdout).toMatch(/^web-1: greeted \\d\\nweb-2: greeted \\d\\n$/);
  expect(code).toBe(0);
});
`;
}

/** Without its own configuration, Vitest would use that of a surrounding project. */
function vitestConfigText(extension: string): string {
  return `import { defineConfig } from 'vitest/config';

export default defineConfig({
  test: { include: ['**/*.test.${extension}'], testTimeout: 30_000 },
});
`;
}

const tsconfig = `{
  "compilerOptions": {
    "target": "es2024",
    "module": "nodenext",
    "types": ["node"],
    "strict": true,
    "skipLibCheck": true,
    // These three let Node.js run the source without a build.
    "erasableSyntaxOnly": true,
    "verbatimModuleSyntax": true,
    "rewriteRelativeImportExtensions": true,
    "rootDir": ".",
    "outDir": "dist"
  }
}
`;
