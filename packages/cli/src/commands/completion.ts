import type { Command, CommandContext, FlagTable } from '@tserf/command';
import { defineCommand, printLine } from '@tserf/command';
import type { ArgumentKind, CommandEntry } from '@tserf/command/experimental';
import { chooseCluster, rpcTarget, sortedByName } from '@tserf/command/experimental';
import type { Catalog } from '../discovery/catalog.js';
import { LoadError } from '../discovery/load.js';

/*
 * The scripts are thin wrappers. They pass the typed words to this command and display its output:
 * the kind of completion, then the candidates. The words go in `$TSERF_WORDS` because, as
 * arguments, `-h` and `-v` would trigger help and version.
 */

const scripts = {
  bash: `_tserf() {
  local IFS=$'\\n' current=\${COMP_WORDS[COMP_CWORD]} offers
  offers=($(TSERF_WORDS="\${COMP_WORDS[*]:1:COMP_CWORD}" "\${COMP_WORDS[0]}" completion bash 2>/dev/null))
  [[ $current == = ]] && current=
  COMPREPLY=("\${offers[@]:1}")
  case \${offers[0]} in
    file | directory)
      COMPREPLY=($(compgen -A "\${offers[0]}" -- "$current"))
      type compopt >/dev/null 2>&1 && compopt -o filenames 2>/dev/null
      ;;
  esac
  [[ \${#COMPREPLY[@]} == 1 && \${COMPREPLY[0]} == *= ]] &&
    type compopt >/dev/null 2>&1 && compopt -o nospace
}
complete -F _tserf tserf
`,
  zsh: `#compdef tserf
_tserf() {
  local -a offers
  offers=(\${(f)"$(TSERF_WORDS=\${(F)words[2,CURRENT]} $words[1] completion zsh 2>/dev/null)"})
  local kind=$offers[1]
  shift offers
  [[ $PREFIX == -*=* ]] && compset -P '*='
  case $kind in
    file) _files ;;
    directory) _files -/ ;;
    flag) _describe -o option offers -S '' ;;
    *) _describe word offers ;;
  esac
}
if [[ $funcstack[1] == _tserf ]]; then _tserf "$@"; else compdef _tserf tserf; fi
`,
  fish: `function __tserf_offers
    set -l current (commandline -ct)
    set -l words (commandline -opc) "$current"
    set -lx TSERF_WORDS (string join \\t -- $words[2..-1])
    set -l offers ($words[1] completion fish 2>/dev/null)
    set -l flag (string match -r -- '^-[^=]*=' "$current")
    set -l value (string replace -r -- '^-[^=]*=' '' "$current")
    switch "$offers[1]"
        case file
            set offers x (__fish_complete_path "$value")
        case directory
            set offers x (__fish_complete_directories "$value")
    end
    for offer in $offers[2..-1]
        echo "$flag$offer"
    end
end
complete -c tserf -f -a '(__tserf_offers)'
`,
} as const;

type Shell = keyof typeof scripts;

/** Kept short because the user is waiting at the prompt. */
const namesTimeoutMs = 2_000;

export const completionCommand = (catalog: Catalog) =>
  defineCommand({
    usage: 'completion [options] bash|zsh|fish',
    description: 'Prints a shell script that completes commands, flags, values and member names.',
    argument: ['bash', 'zsh', 'fish'],
    flags: {},
    examples: [
      [
        'eval "$(tserf completion bash)"',
        'Add this to ~/.bashrc, or with "zsh" to ~/.zshrc after compinit.',
      ],
      ['tserf completion fish | source', 'Add this to ~/.config/fish/config.fish.'],
    ],
    check: ({ args: [shell = ''] }) =>
      Object.hasOwn(scripts, shell)
        ? undefined
        : `unknown shell "${shell}" (choose bash, zsh or fish)`,
    async run(context) {
      const { args, io } = context;
      const shell = args[0] as Shell;
      const words = io.env['TSERF_WORDS']?.split(/[\n\t]/);
      if (words === undefined) {
        io.stdout.write(scripts[shell]);
        return 0;
      }
      const { kind, offers } = await offersFor(
        shell === 'bash' ? rejoinWords(words) : words,
        catalog,
        context,
      );
      printLine(io.stdout, kind);
      for (const [word, about = ''] of offers) printLine(io.stdout, offerText[shell](word, about));
      return 0;
    },
  });

/** A completion candidate and its description. */
type Offer = readonly [word: string, about?: string];

interface Offers {
  /** The shell itself completes files and directories. */
  readonly kind: 'file' | 'directory' | 'flag' | 'word';
  readonly offers: readonly Offer[];
}

const offerText: Readonly<Record<Shell, (word: string, about: string) => string>> = {
  bash: (word) => word,
  zsh: (word, about) => [word, about].map((text) => text.replaceAll(':', '\\:')).join(':'),
  fish: (word, about) => `${word}\t${about}`,
};

/** Rejoins `-format=json` and `host:port`, which Bash splits into three words each. */
function rejoinWords(words: readonly string[]): string[] {
  const whole: string[] = [];
  for (const [index, word] of words.entries()) {
    const isPart = /^[=:]$/.test(word) || /^[=:]$/.test(words[index - 1] ?? '');
    if (isPart) whole.push(`${whole.pop() ?? ''}${word}`);
    else whole.push(word);
  }
  return whole;
}

/** Returns the completion candidates for the last word. */
async function offersFor(
  words: readonly string[],
  catalog: Catalog,
  context: CommandContext<FlagTable>,
): Promise<Offers> {
  const before = words.slice(0, -1);
  const current = words.at(-1) ?? '';
  const command = await findCommand(before, catalog);
  const commands = before.length === 0 ? catalog.list().commands : (command?.commands ?? []);
  const matchesPrefix = ([word]: Offer) => word.startsWith(current);
  if (commands.length > 0 && !current.startsWith('-')) {
    const offers = sortedByName(commands).map(({ name, summary }): Offer => [name, summary]);
    return { kind: 'word', offers: offers.filter(matchesPrefix) };
  }
  const { flags = {}, argument } = command ?? {};
  const flagOf = (word = '') => flags[/^--?([^=]*)/.exec(word)?.[1] ?? ''];
  const inline = /^-[^=]*=(.*)$/.exec(current)?.[1];
  const last = flagOf(before.at(-1));
  const takesNext = last !== undefined && last.kind !== 'bool' && !before.at(-1)?.includes('=');
  const flag = inline === undefined ? takesNext && last : flagOf(current);
  if (!flag && current.startsWith('-')) {
    const dashes = current.startsWith('--') ? '--' : '-';
    const offers = Object.entries(flags).map(
      ([name, { kind, about }]): Offer => [`${dashes}${name}${kind === 'bool' ? '' : '='}`, about],
    );
    return { kind: 'flag', offers: offers.filter(matchesPrefix) };
  }
  let kind: ArgumentKind | 'directory' | undefined = argument;
  if (flag) kind = flag.choices?.length ? flag.choices : placeholders[flag.value];
  if (kind === 'file' || kind === 'directory') return { kind, offers: [] };
  const all = kind === 'node' ? await memberNames(words, context) : (kind ?? []);
  const matching = all.filter((word) => word.startsWith(inline ?? current));
  return { kind: 'word', offers: matching.map((word) => [word]) };
}

/**
 * Returns the innermost command named by the leading words, or undefined if there is none or it
 * fails to load.
 */
async function findCommand(
  [first, ...rest]: readonly string[],
  catalog: Catalog,
): Promise<Command | undefined> {
  if (first === undefined) return undefined;
  try {
    let command = await catalog.find(first)?.load();
    for (const word of rest) {
      const entry: CommandEntry | undefined = command?.commands?.find(({ name }) => name === word);
      if (entry === undefined) break;
      command = await entry.load();
    }
    return command;
  } catch (error) {
    if (error instanceof LoadError) return undefined;
    throw error;
  }
}

/** Maps a flag's placeholder in the help text to the kind of value to complete. */
const placeholders: Readonly<Record<string, ArgumentKind | 'directory'>> = {
  FILE: 'file',
  DIR: 'directory',
  NODE: 'node',
};

/** Returns the member names known to the agent, or none if it is unreachable. */
async function memberNames(
  words: readonly string[],
  { io, connect }: CommandContext<FlagTable>,
): Promise<readonly string[]> {
  const given = (name: string) =>
    words
      .findLast((word) => word.replace(/^--/, '-').startsWith(`-${name}=`))
      ?.replace(/^.*?=/, '');
  const flags = { 'rpc-addr': given('rpc-addr'), 'rpc-auth': given('rpc-auth') };
  try {
    const target = rpcTarget({ ...flags, 'rpc-timeout': undefined }, io.env);
    const quick = { ...target, timeoutMs: namesTimeoutMs, isUnattended: true };
    const cluster = await chooseCluster(quick, io.env, connect);
    const client = await connect({ ...quick, address: cluster?.address ?? target.address });
    try {
      const names = (await client.members()).map(({ name }) => name);
      // Skip names that would need shell quoting.
      return names.filter((name) => /^[\w.:@%+-]+$/.test(name)).sort();
    } finally {
      await client.close();
    }
  } catch {
    return [];
  }
}
