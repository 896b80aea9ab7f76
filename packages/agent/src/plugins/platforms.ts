const platformNames = {
  aix: 'AIX',
  android: 'Android',
  darwin: 'macOS',
  freebsd: 'FreeBSD',
  linux: 'Linux',
  netbsd: 'NetBSD',
  openbsd: 'OpenBSD',
  sunos: 'SunOS',
  win32: 'Windows',
} as const;

type Platform = keyof typeof platformNames;

/**
 * Values of `process.platform`, as in the `os` field of package.json. A leading `!` excludes a
 * platform.
 */
export type Platforms = readonly (Platform | `!${Platform}`)[];

/** Validates `platforms` at runtime, for plugins that weren't type-checked. */
export function platformsProblem(platforms: unknown): string | undefined {
  const isKnown = (each: unknown) => Object.hasOwn(platformNames, String(each).replace(/^!/, ''));
  if (platforms === undefined || (Array.isArray(platforms) && platforms.every(isKnown)))
    return undefined;
  return "'platforms' must list values of process.platform, such as ['linux', 'darwin'] or ['!win32']";
}

/** Returns the name of the current platform, such as `Windows`, if the declaration excludes it. */
export function excludedPlatform(platforms: readonly string[] = []): string | undefined {
  const { platform } = process;
  const listed = platforms.filter((each) => !each.startsWith('!'));
  const isListed = listed.length === 0 || listed.includes(platform);
  if (isListed && !platforms.includes(`!${platform}`)) return undefined;
  return platformNames[platform as Platform] ?? platform;
}
