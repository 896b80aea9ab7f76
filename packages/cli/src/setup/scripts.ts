import { readFileSync } from 'node:fs';

/**
 * Reads a shell script from this package's `scripts` directory. Scripts are sent as text, because
 * the server may not have tserf yet. The relative path is the same from `src/setup` and from
 * `dist/bundle`.
 */
export function readScript(
  name:
    | 'as-root'
    | 'prelude'
    | 'inspect'
    | 'check-package'
    | 'install'
    | 'configure'
    | 'bind'
    | 'invite',
): string {
  return readFileSync(new URL(`../../scripts/${name}.sh`, import.meta.url), 'utf8');
}
