import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** An SSH key or certificate that is created and used through real OpenSSH tools. */
export class TestKey {
  /** The path to pass to `-identity`. */
  readonly path: string;
  /** The public key, for the operators file. */
  readonly line: string;

  /** Generates a key. `type` contains arguments for ssh-keygen. */
  static make(dir: string, name: string, type = '-t ed25519'): TestKey {
    const path = join(dir, name);
    execFileSync('ssh-keygen', ['-q', ...type.split(' '), '-N', '', '-C', name, '-f', path]);
    return new TestKey(path, `${path}.pub`);
  }

  private constructor(path: string, publicPath: string) {
    this.path = path;
    this.line = readFileSync(publicPath, 'utf8').trim();
  }

  /**
   * Issues a certificate for another key. `options` contains arguments for ssh-keygen, such as `-n
   * ada -V +8h`.
   */
  certify({ path }: TestKey, options: string): TestKey {
    const args = ['-q', '-s', this.path, '-I', 'test', ...options.split(' '), `${path}.pub`];
    execFileSync('ssh-keygen', args);
    return new TestKey(`${path}-cert.pub`, `${path}-cert.pub`);
  }

  /**
   * Signs a command. By default, it is a fresh one for the app `shop` on all nodes of the cluster
   * `test`.
   */
  sign(fields: Readonly<Record<string, unknown>> = {}, role?: string): string {
    const atMs = Number(fields['atMs'] ?? Date.now());
    const command = {
      trustDomain: 'test',
      id: randomUUID(),
      atMs,
      expiresMs: atMs + 300_000,
      action: 'deploy',
      resource: 'shop',
      to: {},
      ...fields,
    };
    const input = JSON.stringify(command);
    const namespace = role ?? `${command.action}.${command.resource}@tserf`;
    const args = ['-q', '-Y', 'sign', '-f', this.path, '-n', namespace];
    const armored = execFileSync('ssh-keygen', args, { input, encoding: 'utf8', stdio: 'pipe' });
    return `${input}\n${armored.replace(/^-----.*$|\n/gm, '')}`;
  }
}
