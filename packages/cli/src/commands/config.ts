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

/**
 * `npm run docs:reference` generates it. The relative path is the same from `src/commands` and from
 * `dist/bundle`.
 */
const schemaUrl = new URL('../../tserf.schema.json', import.meta.url);

const configCheck = defineCommand({
  usage: 'config check [options] file ...',
  description: [
    'Checks configuration files, or directories of them, without starting an agent. It prints one line per error, with file, line and column. Multiple files are also checked in combination. The plugins and providers named in the files are loaded and their code runs, even with -elsewhere. As root, the command refuses to load code that the tserf user can modify.',
    'Exits with 0 if the configuration is valid, and with 1 if it is not. With -elsewhere, 2 means that no error was found, but a plugin or provider is not installed here, so its options were not checked.',
  ],
  argument: 'file',
  flags: {
    elsewhere: bool(
      'The files are for another machine: do not check interfaces, addresses, host names and other files.',
      false,
    ),
    with: text('FILE', 'Check as if this file were added, replacing any file with the same name.'),
  },
  examples: [
    ['tserf config check /etc/serf', 'Check all files in a directory.'],
    ['tserf config check base.yaml web.yaml', 'Check each file, then both together.'],
    ['tserf config check -elsewhere web.yaml', 'Check a file meant for another machine.'],
    ['tserf config check -with=new/web.yaml /etc/serf', 'Check a file before copying it there.'],
  ],
  async run({ flags, args, io }) {
    const { checkConfigFiles } = await import('@tserf/agent');
    const reports = await checkConfigFiles(args, {
      isForOtherHost: flags.elsewhere,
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
    'Prints the JSON Schema of the configuration. Editors use it for completion, documentation and validation.',
  flags: {},
  examples: [
    [
      'tserf config schema > tserf.schema.json',
      'Then add "# yaml-language-server: $schema=./tserf.schema.json" at the top of a YAML file.',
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
    'Prints the effective configuration for the given flags and files: every key, its value, and its origin (a file, a flag or the default). Accepts the flags of "tserf agent", followed by additional configuration files.',
    'The YAML output is itself a valid configuration. Keys, tokens and plugin options are redacted.',
  ],
  argument: 'file',
  flags: {
    ...agentFlagTable,
    format: choice('FORMAT', '"yaml" or "json".', ['yaml', 'json']),
    'show-secrets': bool('Show encrypt_key, rpc_auth and plugin options.', false),
  },
  examples: [
    ['tserf config show /etc/serf', 'Show the effective configuration of a directory.'],
    [
      'tserf config show -config-file=web.yaml -tag role=db -format=json',
      'Combine a file with flags.',
    ],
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
    'Checks and shows configuration files, without starting an agent. Serf configuration files are supported.',
  commands: commandTable({
    check: ['Checks configuration files and reports all errors', async () => configCheck],
    schema: ['Prints the JSON Schema of the configuration, for editors', async () => configSchema],
    show: [
      'Prints the effective configuration, with the origin of each value',
      async () => configShow,
    ],
  }),
});
