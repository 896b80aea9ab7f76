// The process that `request-peer.mjs` calls. It reports its address, and then answers each message
// from its parent with the CPU time that it has used.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const dir = mkdtempSync(join(tmpdir(), 'tserf-bench-'));
process.on('exit', () => rmSync(dir, { recursive: true }));
// An orderly exit also stops a broker, and writes the profile of `--cpu-prof`.
for (const event of ['disconnect', 'SIGINT', 'SIGTERM']) process.on(event, () => process.exit());
process.on('message', () => process.send(process.cpuUsage()));

const { listen } = await import(`./peers/${process.argv[2]}.mjs`);
process.send(await listen(dir));
