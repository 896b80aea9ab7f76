import { hash } from 'node:crypto';
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { expect } from 'vitest';
import { run } from '../../harness/processes.ts';

/** Writes files, keyed by relative path, and returns the directory. */
export function writeTree(dir: string, files: Readonly<Record<string, string | Buffer>>): string {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), content);
  }
  return dir;
}

/** Describes everything under a directory, keyed by relative path, without following links. */
export function readTree(dir: string): Record<string, string> {
  const tree: Record<string, string> = {};
  const visit = (parent: string) => {
    for (const entry of readdirSync(join(dir, parent), { withFileTypes: true })) {
      const name = join(parent, entry.name);
      const path = join(dir, name);
      if (entry.isSymbolicLink()) tree[name] = `link to ${readlinkSync(path)}`;
      else if (entry.isFile()) tree[name] = describeFile(path);
      else {
        tree[name] = 'directory';
        visit(name);
      }
    }
  };
  visit('');
  return tree;
}

/** Runs a script that must succeed, and resolves to its output. */
export async function shell(dir: string, script: string): Promise<string> {
  const { code, stdout, stderr } = await run('sh', ['-ec', `cd '${dir}'; ${script}`]);
  expect(code, `${script}\n${stdout}${stderr}`).toBe(0);
  return stdout;
}

function describeFile(path: string): string {
  const { mode, size } = statSync(path);
  const kind = mode & 0o100 ? 'executable' : 'file';
  return `${kind} of ${size} bytes, ${hash('sha256', readFileSync(path))}`;
}
