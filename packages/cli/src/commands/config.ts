import { readFile } from 'node:fs/promises';
import {
  bool,
  choice,
  commandTable,
  defineCommand,
  defineCommandGroup,
  printLine,
  text,
} from '@tserf/command';
import { agentFlags, agentFlagTable } from './agent-flags.js';

/** `npm run docs:reference` generates it. The relative path is the same from `src/commands` and from `dist/bundle`. */
const schemaUrl = new URL('../../tserf.schema.json', import.meta.url);

const configCheck = defineCommand({
  usage: 'config check [options] file ...',
  description: [
    'Checks configuration files, or directories of them, without starting an agent. It prints one line for each mistake, with file, line and column. Several files are also checked together. It runs the code of the plugins and providers that the files name, also with -elsewhere. As root, it refuses code that the user tserf can change.',
    'Exit code 0 means that an agent can use the configuration, and 1 that it has a mistake. With -elsewhere, 2 means that no mistake was found, but a plugin or provider is not installed here, so its options were not checked.',
  ],
  argument: 'file',
  flags: {
    elsewhere: bool(
      'The files are for another machine: do not check interfaces, addresses, host names and other files.',
      false,
    ),
    with: text('FILE', 'Check as if this file were added, or replaced the one with its name.'),
  },
  examples: [
    ['tserf config check /etc/serf', 'All files of a directory.'],
    ['tserf config check base.yaml web.yaml', 'Each file, and then both together.'],
    ['tserf config check -elsewhere web.yaml', 'Before the file is copied to another machine.'],
    ['tserf config check -with=new/web.yaml /etc/serf', 'Before the file is copied there.'],
  ],
  async run({ flags, args, io }) {
    const { checkConfigFiles } = await import('@tserf/agent');
    const reports = await checkConfigFiles(args, {
      isElsewhere: flags.elsewhere,
      newFile: flags.with,
    });
    for (const { file, problems, warnings, unchecked } of reports) {
      for (const line of [...warnings, ...unchecked, ...problems]) printLine(io.stderr, line);
      if (problems.length > 0) continue;
      printLine(io.stdout, `${file}: ${unchecked.length === 0 ? 'ok' : 'only partly checked'}`);
    }
    if (reports.length === 0) printLine(io.stdout, `${args.join(' ')}: no configuration files`);
    if (reports.some(({ problems }) => problems.length > 0)) return 1;
    return reports.some(({ unchecked }) => unchecked.length > 0) ? 2 : 0;
  },
});

const configSchema = defineCommand({
  usage: 'config schema [options]',
  description:
    'Prints the JSON Schema of the configuration. Editors use it to complete keys, explain them and mark mistakes.',
  flags: {},
  examples: [
    [
      'tserf config schema > tserf.schema.json',
      'Then write "# yaml-language-server: $schema=./tserf.schema.json" above a YAML file.',
    ],
  ],
  async run({ io }) {
    io.stdout.write(await readFile(schemaUrl, 'utf8'));
    return 0;
  },
});

const configShow = defineCommand({
  usage: 'config show [options] [file ...]',
  description: [
    'Prints the configuration of an agent with these flags and files: every key with its value and its origin, which is a file, a flag or the default. It has the flags of "tserf agent"; more configuration files can follow them.',
    'An agent can use the YAML as its configuration. Keys, tokens and the options of plugins are hidden.',
  ],
  argument: 'file',
  flags: {
    ...agentFlagTable,
    format: choice('FORMAT', '"yaml" or "json".', ['yaml', 'json']),
    'show-secrets': bool('Show encrypt_key, rpc_auth and the options of plugins.', false),
  },
  examples: [
    ['tserf config show /etc/serf', 'The configuration that results from these files.'],
    ['tserf config show -config-file=web.yaml -tag role=db -format=json', 'Files and flags.'],
  ],
  async run(context) {
    const { flags, args, io } = context;
    const { ConfigError, showConfig } = await import('@tserf/agent');
    const given = agentFlags(context);
    const configPaths = [...(given.configPaths ?? []), ...args];
    try {
      const shown = await showConfig(
        { ...given, configPaths },
        {
          format: flags.format,
          showsSecrets: flags['show-secrets'],
          notice: (line) => printLine(io.stderr, line),
        },
      );
      io.stdout.write(shown);
      return 0;
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      for (const problem of error.problems) printLine(io.stderr, problem);
      return 1;
    }
  },
});

export const command = defineCommandGroup({
  name: 'config',
  description:
    'Checks and shows configuration files, without starting an agent. Files of Serf can be used, too.',
  commands: commandTable({
    check: ['Checks configuration files and reports all mistakes', async () => configCheck],
    schema: ['Prints the JSON Schema of the configuration, for editors', async () => configSchema],
    show: [
      'Prints the resulting configuration, with the origin of each value',
      async () => configShow,
    ],
  }),
});
