import { isUtf8 } from 'node:buffer';
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { expandHome, systemErrorText } from '@tserf/core/internal';
import type { Resolver } from '../../config/references.js';
import type { Resolution } from '../../config/source-tree.js';
import { isRoot, rootRefusal } from '../../system/root-trust.js';
import type { ConfigUse } from './untrusted-files.js';

/** The size limit of a Kubernetes secret. */
const sizeLimitBytes = 1_024 * 1_024;

/** Returns the function that resolves the references in a configuration file. */
export function resolverFor(configFile: string, use: ConfigUse): Resolver {
  return async ({ source, name }) => {
    if (use === 'read') return unresolved('only the agent can resolve it');
    if (source === 'env') return fromVariable(name);
    // The agent may have written the configuration, and could have root read any file.
    if (use === 'check' && isRoot()) return unresolved('files are not read as root');
    return fromFile(referencedPath(configFile, name));
  };
}

/** A relative path starts in the directory of the configuration file, like that of a plugin. */
export function referencedPath(configFile: string, path: string): string {
  return resolve(dirname(configFile), expandHome(path));
}

function fromVariable(name: string): Resolution {
  const value = Object.hasOwn(process.env, name) ? process.env[name] : undefined;
  if (value === undefined) return unresolved('the variable is not set');
  return value === '' ? unresolved('the variable is empty') : { type: 'resolved', value };
}

async function fromFile(path: string): Promise<Resolution> {
  let bytes: Buffer;
  try {
    // The file may hold a script, or the name of a plugin.
    const refusal = rootRefusal(path);
    if (refusal !== undefined) return unresolved(refusal);
    // Opening a pipe may block forever, and with it every later reload.
    if (!(await stat(path)).isFile()) return unresolved(`${path} is not a regular file`);
    bytes = await buffer(createReadStream(path, { end: sizeLimitBytes }));
  } catch (error) {
    return unresolved(`cannot read ${path}: ${systemErrorText(error)}`);
  }
  if (bytes.length > sizeLimitBytes) return unresolved('the file is larger than 1 MiB');
  if (!isUtf8(bytes) || bytes.includes(0)) return unresolved('the file is not UTF-8 text');
  // The decoder strips a byte order mark.
  const value = new TextDecoder().decode(bytes).replace(/\r?\n$/, '');
  return value === '' ? unresolved('the file is empty') : { type: 'resolved', value };
}

function unresolved(reason: string): Resolution {
  return { type: 'unresolved', reason };
}
