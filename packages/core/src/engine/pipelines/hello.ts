import { addressBytes } from '../../wire/endpoint.js';
import { pipelineVersion } from '../../wire/pipeline-messages.js';
import { sealHello } from '../../wire/stream.js';
import type { StreamOptions } from '../streams/exchanges.js';

/** Returns the first bytes of a pipeline from this node to the member `node`. */
export function helloTo(
  node: string,
  purpose: 'messages' | 'watch',
  { node: from, own, seal }: StreamOptions,
): Uint8Array {
  const { host, port } = own();
  const address = addressBytes(host, 'short');
  const isWatch = purpose === 'watch';
  return sealHello({ version: pipelineVersion, node, from, address, port, isWatch }, seal);
}
