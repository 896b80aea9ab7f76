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
    [`index.${extension}`, pluginText(name)],
    [`index.test.${extension}`, pluginTestText()],
  ]);
  if (hasCommand) {
    files.set(`commands.${extension}`, commandText(name));
    files.set(`commands.test.${extension}`, commandTestText());
  }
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
    files: [isTypeScript ? 'dist' : '*.js', '!**/*.test.*'],
    ...(hasCommand && { tserf: { commands: { [name]: command } } }),
    scripts: isTypeScript
      ? { build: 'tsc', prepack: 'tsc', test: 'tsc && cd dist && node --test' }
      : { test: 'node --test' },
    // Optional, so that npm doesn't install a second agent with the plugin. The running tserf
    // provides these packages.
    peerDependencies: forPeers(() => `^${version}`),
    peerDependenciesMeta: forPeers(() => ({ optional: true })),
    devDependencies: {
      ...forPeers(sourceOf),
      ...(isTypeScript && { '@types/node': '>=20.19', typescript: '>=5.8' }),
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

function pluginText(name: string): string {
  return `import { defineHandler, z } from '@tserf/agent/plugin';
import { protocol } from './protocol.js';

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

function pluginTestText(): string {
  return `import assert from 'node:assert/strict';
import test from 'node:test';
import { TestHandler, testMember } from '@tserf/agent/testing';
import plugin from './index.js';

test('greets members that join', async (t) => {
  const handler = await TestHandler.start(plugin, { options: { greeting: 'Hi' } });
  t.after(() => handler.stop());

  await handler.join(testMember({ name: 'web-1' }));

  assert.deepEqual(handler.log, ['INFO Hi, web-1!']);
});
`;
}

function commandText(name: string): string {
  return `import { askTargets, defineAgentCommand, signerFlags, summarizeTargets, toFlag } from '@tserf/command';
import { protocol } from './protocol.js';

export const command = defineAgentCommand({
  usage: '${name} [options]',
  description: 'Shows how many members each node has greeted.',
  flags: { ...toFlag, ...signerFlags },
  examples: [['tserf ${name} -to role=web', 'Query only the web servers.']],
  failure: 'Error querying the nodes',
  async run(context, client) {
    // This also signs the query, if the protocol declares it as \`signed\`.
    const results = await askTargets(context, client, protocol.queries.count, {});
    return summarizeTargets(results, ({ greeted }) => \`greeted \${greeted}\`);
  },
});
`;
}

function commandTestText(): string {
  return `import assert from 'node:assert/strict';
import test from 'node:test';
import { TestCluster } from '@tserf/agent/testing';
import { invokeCommand } from '@tserf/command/testing';
import { command } from './commands.js';
import plugin from './index.js';

test('prints the count of each node', async (t) => {
  // Real agents, in this process.
  const cluster = await TestCluster.start(plugin, { nodes: ['web-1', 'web-2'] });
  t.after(() => cluster.stop());

  const { code, stdout } = await invokeCommand(command, [], { env: cluster.node('web-1').env() });

  assert.match(stdout, /^web-1: greeted \\d\\nweb-2: greeted \\d\\n$/);
  assert.equal(code, 0);
});
`;
}

const tsconfig = `{
  "compilerOptions": {
    "target": "es2023",
    "module": "nodenext",
    "types": ["node"],
    "strict": true,
    "skipLibCheck": true,
    "rootDir": ".",
    "outDir": "dist"
  }
}
`;
