import { addressText, parseNetwork } from '@tserf/core/internal';

export type IpVersion = 4 | 6;

/** A CIDR block. Two blocks are either disjoint, or one contains the other. */
interface Block {
  readonly version: IpVersion;
  readonly start: bigint;
  /** The number of addresses, always a power of two. */
  readonly size: bigint;
}

const bitsOf = { 4: 32, 6: 128 } as const;

/** Private, reserved and multicast networks, which aren't routed on the internet. */
const notRouted = [
  '0.0.0.0/8',
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '224.0.0.0/3',
  '::/3',
  '4000::/2',
  '8000::/1',
].map(blockOf);

const publicCount = { 4: countPublic(['0.0.0.0/0']), 6: countPublic(['::/0']) };

export function versionOf(network: string): IpVersion {
  return network.includes(':') ? 6 : 4;
}

/** Normalizes a network the way AWS does, with host bits cleared and IPv6 in compressed form. */
export function canonicalNetwork(network: string): string {
  return textOf(blockOf(network));
}

/** Returns the fraction of all public addresses that the networks cover, from 0 to 1. */
export function publicShare(networks: readonly string[], version: IpVersion): number {
  const relevant = networks.filter((network) => versionOf(network) === version);
  return relevant.length === 0 ? 0 : countPublic(relevant) / publicCount[version];
}

/** Whether `networks` together cover all the given addresses and networks. */
export function coverAll(networks: readonly string[], addresses: readonly string[]): boolean {
  return withoutNetworks(addresses, networks).length === 0;
}

/** Subtracts `others` from `networks`. */
export function withoutNetworks(networks: readonly string[], others: readonly string[]): string[] {
  return subtract(networks.map(blockOf), others.map(blockOf)).map(textOf);
}

/** Returns the intersection of `networks` and `other`. */
export function commonNetworks(networks: readonly string[], other: string): string[] {
  const limit = blockOf(other);
  return networks
    .map(blockOf)
    .filter((block) => overlap(block, limit))
    .map((block) => textOf(block.size < limit.size ? block : limit));
}

/** Aggregates networks into the fewest CIDR blocks that cover the same addresses. */
export function mergeNetworks(networks: readonly string[]): string[] {
  return merge(networks.map(blockOf)).map(textOf);
}

function countPublic(networks: readonly string[]): number {
  const blocks = merge(subtract(networks.map(blockOf), notRouted));
  return Number(blocks.reduce((sum, { size }) => sum + size, 0n));
}

function overlap(a: Block, b: Block): boolean {
  return a.version === b.version && a.start < b.start + b.size && b.start < a.start + a.size;
}

function subtract(blocks: readonly Block[], others: readonly Block[]): readonly Block[] {
  return others.reduce((left, other) => left.flatMap((block) => cut(block, other)), blocks);
}

function cut(block: Block, other: Block): readonly Block[] {
  if (!overlap(block, other)) return [block];
  if (block.size <= other.size) return [];
  const size = block.size / 2n;
  return [block.start, block.start + size].flatMap((start) =>
    cut({ ...block, start, size }, other),
  );
}

function merge(blocks: readonly Block[]): readonly Block[] {
  const merged: Block[] = [];
  // Sort each block ahead of the blocks it contains.
  const sorted = blocks.toSorted(
    (a, b) => a.version - b.version || Number(a.start - b.start) || Number(b.size - a.size),
  );
  for (const block of sorted) {
    let next = block;
    let before = merged.at(-1);
    if (before !== undefined && overlap(before, next)) continue;
    while (before !== undefined && areHalves(before, next)) {
      next = { ...before, size: 2n * before.size };
      merged.pop();
      before = merged.at(-1);
    }
    merged.push(next);
  }
  return merged;
}

/** Whether `a` and `b` are the two halves of a larger block. */
function areHalves(a: Block, b: Block): boolean {
  const isNext = a.version === b.version && a.size === b.size && a.start + a.size === b.start;
  return isNext && a.start % (2n * a.size) === 0n;
}

function blockOf(network: string): Block {
  const { base, prefixBits } = parseNetwork(network);
  const size = 2n ** BigInt(base.length * 8 - prefixBits);
  const start = BigInt(`0x${Buffer.from(base).toString('hex')}`);
  return { version: base.length === 4 ? 4 : 6, start: start - (start % size), size };
}

function textOf({ version, start, size }: Block): string {
  const bits = bitsOf[version];
  const address = Buffer.from(start.toString(16).padStart(bits / 4, '0'), 'hex');
  return `${addressText(address)}/${bits - (size.toString(2).length - 1)}`;
}
