import { bool, text } from '@tserf/command';

export const deployFlags = {
  checksum: text('sha256:HEX', 'The expected SHA-256 of the archive, or the image digest.'),
  'keep-top-dir': bool('Do not strip the single top-level directory of an archive.', false),
  reinstall: bool(
    "Run the app's 'install' even if its inputs are unchanged, as after an upgrade of its runtime. Needs a new version.",
    false,
  ),
};

export function argumentsOf([, second, third]: readonly string[]) {
  if (third !== undefined) return { version: second, source: third };
  return looksLikeSource(second ?? '') ? { source: second } : { version: second };
}

/**
 * Whether an argument looks like a source rather than a version. Versions never contain a slash or
 * start with a dot, and are unlikely to end in an archive extension.
 */
export function looksLikeSource(argument: string): boolean {
  return /^\.|[/\\]|\.(tar|tar\.gz|tgz|zip)$/i.test(argument);
}

export function hashIn(checksum: string): string | undefined {
  return /^(?:sha256:)?([0-9a-f]{64})$/i.exec(checksum)?.[1]?.toLowerCase();
}
