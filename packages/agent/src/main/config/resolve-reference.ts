import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { decodeText, expandHome, readAtMost, systemErrorText } from '@tserf/core/internal';
import type { Resolver } from '../../config/references.js';
import type { Resolution } from '../../config/source-tree.js';
import { isRoot, rootRefusal } from '../../system/root-trust.js';
import type { ConfigUse } from './untrusted-files.js';

/** The size limit of a Kubernetes secret. */
export const referencedLimitBytes = 1_024 * 1_024;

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
  try {
    // The file may hold a script, or the name of a plugin.
    const refusal = rootRefusal(path);
    if (refusal !== undefined) return unresolved(refusal);
    // Opening a pipe may block forever, and with it every later reload.
    if (!(await stat(path)).isFile()) return unresolved(`${path} is not a regular file`);
    const bytes = await readAtMost(createReadStream(path), referencedLimitBytes);
    if (bytes === undefined) return unresolved('the file is larger than 1 MiB');
    const value = decodeText(bytes).replace(/\r?\n$/, '');
    return value === '' ? unresolved('the file is empty') : { type: 'resolved', value };
  } catch (error) {
    return unresolved(`cannot read ${path}: ${systemErrorText(error)}`);
  }
}

function unresolved(reason: string): Resolution {
  return { type: 'unresolved', reason };
}
