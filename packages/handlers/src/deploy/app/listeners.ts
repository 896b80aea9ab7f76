import { readFile } from 'node:fs/promises';

/** The state `TCP_LISTEN`, as proc_net(5) prints it. */
const listening = '0A';

/** Returns the users whose sockets listen on a TCP port. Empty if the system doesn't tell. */
export async function listenersOn(port: number): Promise<number[]> {
  const tables = await Promise.all(
    ['tcp', 'tcp6'].map((name) => readFile(`/proc/self/net/${name}`, 'utf8').catch(() => '')),
  );
  return tables
    .flatMap((table) => table.split('\n'))
    .flatMap((line) => {
      const [, local = '', , state, , , , uid] = line.trim().split(/\s+/);
      return state === listening && Number.parseInt(local.slice(-4), 16) === port
        ? Number(uid)
        : [];
    });
}
