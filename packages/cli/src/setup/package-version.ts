// Reads the version from a server package, on a machine that may have neither dpkg nor rpm.
import { gunzipSync } from 'node:zlib';
import semver from 'semver';

/** A .deb is an `ar` archive. Its second member has the metadata, and starts at a fixed offset. */
const control = { name: 72, size: 120, sizeEnd: 130, data: 132 } as const;

/** An .rpm starts with a lead, in which this field holds `NAME-VERSION-RELEASE`. */
const leadName = { start: 10, end: 76 } as const;

/** Returns undefined for a file that is damaged, or compressed in another way than tserf's own. */
export function versionIn(file: Buffer): string | undefined {
  const [, version] =
    /^tserf-([^-\0]+)/.exec(file.toString('latin1', leadName.start, leadName.end)) ??
    /^Version: (.+)$/m.exec(controlArchiveOf(file)) ??
    [];
  // Both formats write a prerelease as 1.0.0~rc.1.
  return semver.valid(version?.replace('~', '-')) ?? undefined;
}

function controlArchiveOf(deb: Buffer): string {
  const sizeBytes = Number(deb.toString('latin1', control.size, control.sizeEnd));
  const archive = deb.subarray(control.data, control.data + sizeBytes);
  const isGzipped = deb.toString('latin1', control.name, control.size).startsWith('control.tar.gz');
  try {
    return (isGzipped ? gunzipSync(archive) : archive).toString();
  } catch {
    // The server's package manager will say what is wrong with the file.
    return '';
  }
}
