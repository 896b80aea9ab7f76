import { commandTable } from '@tserf/command';
import { defineRolloutCommand } from '@tserf/rollout/commands';
import { subcommands } from '../app/names.js';
import { kind } from '../protocol.js';
import { appOf, secretsResourceOf } from '../secrets/names.js';
import { argumentsOf, deployFlags, hashIn, looksLikeSource } from './arguments.js';
import { askProcessDetails } from './process-details.js';

/**
 * The `tserf deploy` command. If the first argument is not a subcommand, it is the name of an app.
 */
export const command = defineRolloutCommand(kind, {
  arguments: 'app [version] [source]',
  argument: 'file',
  description: [
    'Installs a release of an app in batches, on the nodes that have the app in their deploy plugin configuration. The deploy stops if it would take down the last node serving the app. If a node fails, all nodes roll back to their previous release. Nodes that are offline or join later get the release automatically. The agent coordinates the deploy, which continues even if this command is interrupted. Exits with 0 when all live targets run the release.',
    'The source is a directory, an archive (.tar, .tar.gz or .zip), or the http or https URL of an archive. Its tserf.yaml says how to build and run the app, and is validated first. Only changed data is sent. A .tserfignore in the source works like .gitignore. Files that look like secrets, and database dumps and state files that Git ignores, are refused, unless it has a line such as !.env for each. In a Git checkout, the version defaults to the commit; in that case, write the source with a slash, as in ./build.',
    'No source is needed for a container, or for a release that is still stored on the nodes. Repeating a deploy repairs a damaged release.',
  ],
  flags: deployFlags,
  examples: [
    ['tserf deploy shop 1.8 ./build -to role=web', 'Deploy a directory to the web servers.'],
    ['tserf deploy shop . -dry-run', 'Show what deploying this checkout would change.'],
    ['tserf deploy shop 1.9 https://ci.example/shop.tar.gz', 'Deploy an archive.'],
    ['tserf deploy shop 1.7', 'Redeploy a release that is still on the nodes.'],
  ],
  failure: 'Error deploying',
  check({ args, flags }) {
    const { version, source } = argumentsOf(args);
    if (version === undefined && source === undefined) return 'missing argument: version or source';
    if (source === undefined && subcommands.includes(version ?? ''))
      return `the subcommand must come first: tserf deploy ${version} ${args[0]}`;
    if (version !== undefined && looksLikeSource(version))
      return 'the version must come before the source';
    if (flags.checksum !== undefined && hashIn(flags.checksum) === undefined)
      return '-checksum must be sha256: followed by 64 hexadecimal digits';
    if (flags.reinstall && source === undefined)
      return '-reinstall needs a new version and its source';
    return flags['keep-top-dir'] && source === undefined
      ? '-keep-top-dir needs an archive'
      : undefined;
  },
  statusDetails: {
    description:
      'Lists each process with its memory, and how often systemd or Docker has restarted it since the last deploy, restart or boot.',
    ask: askProcessDetails,
  },
  canMigrate: true,
  canStop: true,
  exampleResource: 'shop',
  forgetWarning(resource) {
    const app = appOf(resource);
    if (resource !== secretsResourceOf(app)) return undefined;
    return `the nodes will delete the secrets of ${app}. The running app keeps its values, so set them again before the next deploy or restart`;
  },
  commands: commandTable({
    jobs: [
      "Lists an app's scheduled jobs and their runs",
      async () => (await import('../jobs/command.js')).jobsCommand,
    ],
    remove: [
      'Stops an app everywhere, and deletes its releases',
      async () => (await import('../removal/command.js')).removeCommand,
    ],
    stop: [
      "Stops an app's processes and jobs on all nodes",
      async () => (await import('../stopping/stop-command.js')).stopCommand,
    ],
    start: [
      'Starts an app that was stopped',
      async () => (await import('../stopping/start-command.js')).startCommand,
    ],
    schema: [
      'Prints the JSON Schema of tserf.yaml, for editors',
      async () => (await import('./definition.js')).schemaCommand,
    ],
  }),
  // Loaded on demand, because subcommands such as `status` need none of it.
  update: async (...parts) => (await import('./update.js')).update(...parts),
});
