import { Duplex } from 'node:stream';
import {
  agentFlags,
  bool,
  type CommandContext,
  CommandError,
  defineCommand,
  type Io,
} from '@tserf/command';
import {
  failureText,
  openAgentStream,
  type RpcTarget,
  rpcTarget,
} from '@tserf/command/experimental';
import { greetingLine, isSshAddress, serveHttpRelay } from '@tserf/command/ssh';
import { parsePort, splitHostPort } from '@tserf/core/internal';

const flags = {
  http: bool("Relay the agent's HTTP listener instead of its RPC, for tserf dashboard.", false),
  'rpc-addr': agentFlags['rpc-addr'],
};

export const command = defineCommand({
  usage: 'relay [options]',
  description: [
    "Connects standard input and output to the local agent, with this user's permissions.",
    'Commands with -rpc-addr=ssh://USER@HOST run "tserf relay" on the remote host automatically. You only need to name it yourself to restrict a key in authorized_keys.',
  ],
  flags,
  examples: [
    [
      'tserf relay',
      'Put this after restrict,command= in authorized_keys, to give a key access to the agent but not to a shell.',
    ],
  ],
  async run(context) {
    const { io } = context;
    const rpcFlags = { ...context.flags, 'rpc-auth': undefined, 'rpc-timeout': undefined };
    try {
      const target = rpcTarget(rpcFlags, io.env);
      if (isSshAddress(target.address))
        throw new CommandError('the RPC address on the server is itself an SSH address');
      await (context.flags.http ? relayHttp(target, context) : relayRpc(target, io));
      return 0;
    } catch (error) {
      const reason = `cannot reach the agent on the server: ${failureText(error)} (the agent must be running, and only the tserf group can open its socket)`;
      io.stdout.write(greetingLine({ status: 'failed', reason }));
      return 1;
    }
  },
});

// Both relays write directly to `process.stdout`, because `io.stdout` does not support
// backpressure.

async function relayRpc(target: RpcTarget, io: Io): Promise<void> {
  const agent = await openAgentStream(target);
  io.stdout.write(greetingLine({ status: 'rpc' }));
  io.input.once('end', () => agent.destroy());
  io.input.pipe(agent, { end: false }).pipe(process.stdout, { end: false });
  await new Promise((resolve) => agent.once('close', resolve));
  io.input.destroy();
}

async function relayHttp(
  target: RpcTarget,
  { io, connect }: CommandContext<typeof flags>,
): Promise<void> {
  const client = await connect(target);
  const stats = await client.stats().finally(() => client.close());
  const address = stats['http']?.['address'];
  if (address === undefined) throw new CommandError("the agent has no 'http_addr' setting");
  const { host, port } = splitHostPort(address);
  const isWildcard = host === '0.0.0.0' || host === '::';
  io.stdout.write(greetingLine({ status: 'http' }));
  // @ts-expect-error Node.js documents a pair of its own streams, but the types lack it.
  const relay = Duplex.from({ readable: io.input, writable: process.stdout });
  await serveHttpRelay(relay, {
    host: isWildcard ? '127.0.0.1' : host,
    port: parsePort(port),
  });
}
