import { writeFileSync } from 'node:fs';

/** Names this process `tserf`, as `pidof` and `killall` need it, and keeps its arguments visible. */
export function setProcessTitle(): void {
  process.title = titleOf(process.argv.slice(2));
  if (process.platform !== 'linux') return;
  try {
    // The name is otherwise the first 15 characters of the title.
    writeFileSync('/proc/self/comm', 'tserf');
  } catch {
    process.title = 'tserf';
  }
}

/** Hides a key, a token, and the options of a join provider, because all users can read the title. */
export function titleOf(args: readonly string[]): string {
  const shown = args.map((argument, index) => {
    if (/^--?(encrypt|rpc-auth)$/.test(args[index - 1] ?? '')) return '***';
    const isSecret = /^--?(encrypt|rpc-auth)=|provider=/.test(argument);
    return isSecret ? argument.replace(/^(-[\w-]+=)?.*/s, '$1***') : argument;
  });
  return ['tserf', ...shown].join(' ');
}
