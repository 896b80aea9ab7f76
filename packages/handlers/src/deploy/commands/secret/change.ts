import { CommandError, defineAgentCommand, didYouMean, printLine, text } from '@tserf/command';
import { restartProblem } from '@tserf/rollout/commands';
import { recipientNames, recipientsFlags } from '../../../shared/recipients/choose-recipients.js';
import { nameProblem, secretsLimit } from '../../secrets/names.js';
import { askOverview } from './overview.js';
import { askForValues, readEnvFile } from './read-values.js';
import { confirmRecipients } from './recipients.js';
import { SecretWriter, type Session } from './secret-writer.js';
import { changeFlags, openRestart, Transaction } from './transaction.js';

export const setCommand = defineAgentCommand({
  usage: 'secret set [options] app [name ...]',
  description: [
    'Sets environment variables for an app, encrypted for its nodes. You confirm the key of each node on first use. The command prompts for each value, or reads a single value from standard input and strips the trailing newline. Values are never passed as arguments.',
    'Once the nodes have stored the values, the app is restarted once, in batches. If that fails, the previous values are restored. If the app has no release yet, the secrets apply from its first deploy.',
  ],
  flags: {
    'env-file': text(
      'FILE',
      'Read NAME=value lines from this file ("-" for standard input). If no names are given, all variables in the file are set.',
    ),
    ...recipientsFlags,
    ...changeFlags,
  },
  examples: [
    ['tserf secret set notes DATABASE_URL', 'Prompt for a value, and restart the app with it.'],
    ['tserf secret set notes -env-file=production.env', 'Set several secrets with one restart.'],
  ],
  failure: 'Error setting the secret',
  check({ args: [, ...names], flags, io }) {
    const problem = namesProblem(names) ?? restartProblem(flags);
    if (problem !== undefined || flags['env-file'] !== undefined) return problem;
    if (names.length === 0) return 'missing argument: name (or use -env-file)';
    if (names.length === 1 || io.onKey !== undefined) return undefined;
    return 'standard input can only supply one value: to set several, use -env-file';
  },
  async run(context, client) {
    const { flags, io } = context;
    const [app = '', ...given] = context.args;
    const session = { context, client, app };
    const file = flags['env-file'];
    const fromFile = file === undefined ? undefined : await readEnvFile(file, given, io);
    const names = fromFile === undefined ? given : [...fromFile.keys()];

    const before = await askOverview(client, app);
    if (new Set([...names, ...before.secrets.map(({ name }) => name)]).size > secretsLimit)
      throw new CommandError(`an app can have at most ${secretsLimit} secrets`);
    const writers = await openWriters(session, names);
    const restarter = await openRestart(session, before);
    const { recipients } = await confirmRecipients(context, client, app);
    printLine(io.stderr, `Encrypting for ${recipientNames(recipients)}`);
    const values = fromFile ?? (await askForValues(names, io));

    const keys = recipients.map(({ key }) => key);
    const changes = writers.flatMap((writer) => {
      const bytes = values.get(writer.name);
      return bytes === undefined ? [] : { writer, value: { bytes, keys } };
    });
    return new Transaction(session, before, restarter).run(changes);
  },
});

export const unsetCommand = defineAgentCommand({
  usage: 'secret unset [options] app name ...',
  description:
    'Deletes secrets from the nodes of an app, and restarts the app once without them. If the restart fails, they are restored. Offline nodes delete them when they return.',
  flags: changeFlags,
  examples: [['tserf secret unset notes OLD_TOKEN', 'Remove a secret.']],
  failure: 'Error unsetting the secret',
  check: ({ args: [, ...names], flags }) => namesProblem(names) ?? restartProblem(flags),
  async run(context, client) {
    const [app = '', ...names] = context.args;
    const session = { context, client, app };
    const before = await askOverview(client, app);
    const known = before.secrets.map(({ name }) => name);
    const unknown = names.find((name) => !known.includes(name));
    if (unknown !== undefined)
      throw new CommandError(`${app} has no secret ${unknown}${didYouMean(unknown, known)}`);
    const writers = await openWriters(session, names);
    const restarter = await openRestart(session, before);
    return new Transaction(session, before, restarter).run(writers.map((writer) => ({ writer })));
  },
});

function namesProblem(names: readonly string[]): string | undefined {
  if (names.some((name) => name.includes('=')))
    return 'a value must not be an argument, because it would be visible to other users and in the shell history: pass only the name';
  if (new Set(names).size < names.length) return 'the same name was specified more than once';
  return names.map(nameProblem).find((problem) => problem !== undefined);
}

/** Opens the writers sequentially, because finding a key may prompt for its passphrase. */
async function openWriters(session: Session, names: readonly string[]): Promise<SecretWriter[]> {
  const writers: SecretWriter[] = [];
  for (const name of names) writers.push(await SecretWriter.open(session, name));
  return writers;
}
