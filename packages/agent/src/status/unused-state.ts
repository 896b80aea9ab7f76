// An agent keeps its state under its node name, so under another name it starts with none.

import { readdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errorCode, shortList } from '@tserf/core/internal';
import type { Agent } from '../node/agent.js';
import type { Service } from '../node/service.js';
import { dataDirOf } from '../system/data-dir.js';

const checkMs = 10_000;

/** Raises the warning `unused-state` while `data_dir` has the state of another node name. */
export function watchUnusedState(agent: Agent): Service {
  const stopping = new AbortController();
  const check = async () => {
    agent.warn?.('unused-state', await describeUnusedState(dataDirOf(agent.config)));
  };
  void agent.supervise('looking for unused state', check, {
    wait: checkMs,
    signal: stopping.signal,
  });
  return { stop: () => stopping.abort() };
}

/** @param ownDir This node's directory. */
export async function describeUnusedState(ownDir: string): Promise<string | undefined> {
  const parent = dirname(ownDir);
  const unused: string[] = [];
  for (const name of (await namesIn(parent)).sort()) {
    if (name === basename(ownDir)) continue;
    const files = await namesIn(join(parent, name));
    // The hidden files alone are not worth keeping: every agent writes them.
    if (files.includes('.node-records') && files.some((file) => !file.startsWith('.')))
      unused.push(join(parent, name));
  }
  if (unused.length === 0) return undefined;
  return `the state in ${shortList(unused, 3)} is not used, because this node has another name (to use it, set 'node_name' to the directory's name and restart the agent; otherwise delete it)`;
}

/** Empty for anything but a directory that this agent could use. */
async function namesIn(dir: string): Promise<string[]> {
  try {
    return await readdir(dir);
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'EACCES', 'EPERM'].includes(errorCode(error) ?? '')) return [];
    throw error;
  }
}
