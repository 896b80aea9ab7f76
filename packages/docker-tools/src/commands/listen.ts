import { closeSync, openSync, writeSync } from 'node:fs';
import type { Io } from '@tserf/command';
import {
  bool,
  duration,
  formatTable,
  integer,
  printLine,
  showValue,
  text,
  toJson,
} from '@tserf/command';
import { formatJson, formatJsonLine } from '@tserf/command/experimental';
import { after, OperationError } from '@tserf/core/internal';
import { captureHeader } from '../listen/capture-reader.js';
import { gossipText } from '../listen/gossip.js';
import type { CapturedPacket } from '../listen/listen.js';
import { listen } from '../listen/listen.js';
import { readKeyFile } from './common/creation.js';
import { defineEngineCommand } from './common/engine.js';

export const command = defineEngineCommand({
  usage: 'docker listen [options] [container ...]',
  description: [
    'Captures container traffic and decodes the gossip in it, such as pings, acks, suspicions, events and queries. Exits after -count packets, after -timeout, on Ctrl-C, or when the containers stop.',
    'Captures on the host interface of a single container, or on the network bridge for several. Nothing runs inside the containers. Requires root, tcpdump and a local engine.',
    'Encrypted gossip is decrypted automatically for clusters created by "tserf docker cluster up". Otherwise, pass -key-file.',
  ],
  flags: {
    network: text(
      'NAME',
      'The network to capture on. Without containers, captures the whole network.',
    ),
    between: bool('Show only packets between the given containers.', false),
    filter: text('EXPRESSION', 'A tcpdump filter expression.', 'port 7946'),
    count: integer('N', 'Exit after this many packets.'),
    timeout: duration(
      'DURATION',
      'Exit after this time; 0 runs until Ctrl-C. Default: 30s.',
      30_000,
    ),
    stats: bool('Print message counts by type at the end, instead of individual packets.', false),
    w: text(
      'FILE',
      'Also write the packets to this file, for Wireshark or tcpdump. "-" is standard output; the text then goes to standard error.',
    ),
    'key-file': text(
      'FILE',
      'A file with the encryption key: the output of "tserf keygen", a keyring, or a JSON configuration.',
    ),
  },
  examples: [
    ['tserf docker listen lab-001', 'Watch the gossip of one node.'],
    ['tserf docker listen lab-001 lab-002 -between', 'See the traffic between two nodes.'],
    ['tserf docker listen -network=tserf-lab -stats', 'Count the messages in a cluster.'],
    ['tserf docker listen lab-001 -w=- | wireshark -k -i -', 'Inspect packets in Wireshark.'],
  ],
  check({ args, flags: { network, between, count = 1 } }) {
    if (args.length === 0 && network === undefined) return 'Expected a container, or -network.';
    if (between && args.length < 2) return '-between needs two containers.';
    return count < 1 ? '-count must be at least 1.' : undefined;
  },
  async run(context, session) {
    const { args, flags, io } = context;
    const { network, filter } = flags;
    const { engine, signal } = session;
    const keys = await readKeyFile(flags['key-file']);
    const stdout = flags.w === '-' ? io.stderr : io.stdout;
    const isJson = flags.format === 'json';
    const end = new AbortController();
    const capture = await listen(
      engine,
      { containers: args, isBetween: flags.between, network },
      { filter, keys, signal: AbortSignal.any([signal, end.signal]) },
    );
    const timer = after(flags.timeout || Number.POSITIVE_INFINITY, () => end.abort());
    const counts = new Map<string, number>();
    let packets = 0;
    let file: Output | undefined;
    try {
      file = flags.w === undefined ? undefined : openOutput(io, flags.w);
      file?.write(captureHeader());
      printLine(io.stderr, `Listening on ${capture.interfaceName} (${capture.network}) …`);
      for await (const packet of capture.packets) {
        file?.write(packet.record);
        for (const type of typesOf(packet)) counts.set(type, (counts.get(type) ?? 0) + 1);
        if (!flags.stats) printLine(stdout, isJson ? packetJson(packet) : packetText(packet));
        if (++packets === flags.count) break;
      }
    } finally {
      end.abort();
      timer.cancel();
      file?.close();
    }
    if (flags.stats) printLine(stdout, isJson ? formatJson(counts) : countTable(counts));
    if (counts.has('unreadable'))
      printLine(io.stderr, 'Some gossip is unreadable. If it is encrypted, use -key-file.');
    return 0;
  },
});

/** A destination for captured packets. */
interface Output {
  write(bytes: Uint8Array): unknown;
  close(): void;
}

function openOutput({ stdout }: Io, path: string): Output {
  if (path === '-') return { write: (bytes) => stdout.write(bytes), close() {} };
  try {
    const file = openSync(path, 'w');
    return { write: (bytes) => writeSync(file, bytes), close: () => closeSync(file) };
  } catch (error) {
    throw new OperationError('INVALID', `cannot write the packets: ${(error as Error).message}`);
  }
}

function packetText({ time, protocol, from, to, payload, gossip }: CapturedPacket): string {
  const clock = time.toISOString().slice(11, 23);
  const notes = gossip.map((note) => showValue(gossipText(note)));
  const content = notes.length > 0 ? notes.join('; ') : `${payload.length} bytes`;
  return `${clock} ${protocol} ${from} > ${to}  ${content}`;
}

function packetJson({ time, protocol, from, to, payload, gossip }: CapturedPacket): string {
  return formatJsonLine(toJson({ time, protocol, from, to, bytes: payload.length, gossip }));
}

/** Returns the message types in a packet, or its protocol if it isn't gossip. */
function typesOf({ protocol, gossip }: CapturedPacket): readonly string[] {
  return gossip.length > 0 ? gossip.map(({ type }) => type) : [protocol];
}

/** Formats the counts as a table, with the most frequent types first. */
function countTable(counts: ReadonlyMap<string, number>): string {
  const rows = [...counts].sort(([, a], [, b]) => b - a);
  return formatTable(['MESSAGE', 'COUNT'], rows);
}
