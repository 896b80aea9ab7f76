import { execFileSync } from 'node:child_process';

/**
 * Runs the Docker CLI and returns its output. On failure, the error includes both stdout and
 * stderr.
 */
export function docker(...args: readonly string[]): string {
  try {
    return execFileSync('docker', args, { encoding: 'utf8', stdio: 'pipe' }).trim();
  } catch (error) {
    const failure = error as Error & { stdout?: string };
    failure.message += `\n${failure.stdout ?? ''}`;
    throw failure;
  }
}

/** Runs a shell command in a container and returns its output. */
export function inside(container: string, command: string): string {
  return docker('exec', container, 'sh', '-c', command);
}

/** Lists the members known to the agent in a container, each as `name status`. */
export function membersOf(container: string): string[] {
  const program = docker('inspect', '-f', '{{.Path}}', container) === 'serf' ? 'serf' : 'tserf';
  const { members } = JSON.parse(docker('exec', container, program, 'members', '-format=json'));
  return members.map(
    (member: { name: string; status: string }) => `${member.name} ${member.status}`,
  );
}
