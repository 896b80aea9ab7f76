import { readFileSync } from 'node:fs';
import { decode, encode } from '@msgpack/msgpack';
import type { KeyReport, Query, Tags } from '@tserf/core';
import { addressBytes, addressText } from '@tserf/core/internal';
import { expect, test } from 'vitest';
import { userEvent } from '../events.js';
import {
  alpha,
  beta,
  FakeHost,
  FakeQuery,
  keyReport,
  query,
  type RawClient,
  startServer,
} from './fake-host.js';

interface Step {
  readonly client?: string;
  readonly agent?: string;
  readonly closed?: true;
  readonly note?: string;
}

interface Transcript {
  readonly section: string;
  readonly title: string;
  readonly steps: readonly Step[];
}

const file = new URL('../vectors/rpc-transcripts.json', import.meta.url);
const transcripts = JSON.parse(readFileSync(file, 'utf8')) as Transcript[];

/** Events from the rest of the cluster, keyed by their comment in the transcript. */
const clusterEvents: Readonly<Record<string, (host: FakeHost) => void>> = {
  'another client fires event deploy / abc / coalesce': (host) =>
    host.emit(userEvent('deploy', { ltime: 2, text: 'abc', coalesce: true })),
  'another client fires query load / 15m': (host) =>
    host.emit(query({ ltime: 1, name: 'load', payload: Buffer.from('15m') })),
  'another client runs query "ask" with payload "hi", timeout 1.5 s': (host) =>
    host.emit(query({ ltime: 3, name: 'ask', payload: Buffer.from('hi') })),
  'another client sets a tag': (host) =>
    host.emit({ type: 'member-update', members: [{ ...alpha, tags: { v: '3', role: 'web' } }] }),
};

/** Behaves like the recorded node, and refuses the same requests. */
class TranscriptHost extends FakeHost {
  override list = [alpha, beta];
  override coordinates = {
    beta: {
      vec: [
        6.01601846915555e-5, 3.705155800816374e-5, 9.356087151627076e-6, -7.084081373176245e-5,
        -8.525634991119712e-5, -7.995839434487263e-5, -0.00013312704582087688,
        0.00010547489338794916,
      ],
      error: 1.1317038020933423,
      adjustment: 4.0966245217254495e-5,
      height: 6.484956205920783e-5,
    },
  };
  #answered = new Set<number>();

  override async event(_name: string, payload = new Uint8Array()): Promise<void> {
    if (payload.length < 512) return;
    throw new Error('user event exceeds configured limit of 512 bytes before encoding');
  }

  override async updateTags({ set }: { readonly set: Tags }): Promise<void> {
    if (set['x'] === undefined) return;
    throw new Error('Encoded length of tags exceeds limit of 512 bytes');
  }

  override async query(): Promise<Query> {
    const query = new FakeQuery();
    for (const node of ['alpha', 'beta']) {
      query.ack(node);
      query.response(node, Buffer.from('1.02\n'));
    }
    query.done();
    return query as unknown as Query;
  }

  override async respond(query: number): Promise<void> {
    if (this.#answered.has(query)) throw new Error('response already sent');
    this.#answered.add(query);
  }

  override async installKey(key: string): Promise<KeyReport> {
    if (key !== 'bad!') return keyReport();
    throw new Error('illegal base64 data at input byte 3');
  }

  override async removeKey(key: string): Promise<KeyReport> {
    if (!key.startsWith('5K9')) return keyReport();
    const messages = new Map([['kappa', 'Removing the primary key is not allowed']]);
    return keyReport({ numErrors: 1, messages });
  }

  override async listKeys(): Promise<KeyReport> {
    const first = 'T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=';
    const second = '5K9OtfP7efFrNKe5WCQvXvnaXJ5cWP0SvXiwe0kkjM4=';
    return keyReport({
      keys: new Map([
        [first, 1],
        [second, 1],
      ]),
    });
  }

  override async join(addresses: readonly string[]): Promise<number> {
    if (addresses[0] !== '127.0.0.1:1') return addresses.length;
    throw new Error(
      '1 error occurred:\n\t* Failed to join 127.0.0.1: dial tcp 127.0.0.1:1: connect: connection refused\n\n',
    );
  }
}

// The only deliberate difference: tserf answers an invalid pattern instead of disconnecting
// (protocol/rpc §8.5).
const ours = new Set(['82a7436f6d6d616e64b06d656d626572732d66696c7465726564a353657104']);

test.each(transcripts)('§$section $title', async ({ section, steps }) => {
  const host = new TranscriptHost();
  const stats = steps.findLast(({ agent }) => agent !== undefined)?.agent ?? '';
  if (section === '18.14') {
    host.sections = decode(Buffer.from(stats, 'hex')) as typeof host.sections;
  }
  if (section === '18.17') {
    host.log('INFO', 'serf: below the level that is asked for');
    host.log('ERR', 'serf: Failed to remove key: Removing the primary key is not allowed');
  }
  const key = section === '18.2' ? 's3cret' : '';
  await using rpc = await startServer({ authKey: key }, host);
  let client = await rpc.connect();
  if (section !== '18.1') await client.shakeHands();

  for (const step of steps) {
    if (step.note?.startsWith('new connection')) client = await rpc.connect();
    else if (step.note !== undefined) clusterEvents[step.note]?.(host);
    else if (step.closed) expect(await client.untilClosed()).toBe('');
    else if (step.client !== undefined) {
      if (ours.has(step.client)) break;
      client.send(step.client);
    } else await expectObject(client, step.agent ?? '');
    // A leave stops the agent, and with it the server.
    if (section === '18.19' && step.agent !== undefined) void rpc.server.stop();
  }
});

/**
 * Compares decoded values instead of bytes, because Go writes maps in random order and encodes
 * whole-number floats with eight bytes. Serf usually sends IPv4 addresses as 4 bytes and rarely as
 * 16; tserf always uses 4.
 */
async function expectObject(client: RawClient, wanted: string): Promise<void> {
  const value = decode(bytesOf(wanted)) as { Members?: { Addr: Uint8Array }[] };
  for (const member of value?.Members ?? []) {
    member.Addr = addressBytes(addressText(member.Addr), 'short');
  }
  const got = await client.read(encode(value).length);
  expect(decode(bytesOf(got))).toEqual(value);
}

/** Returns a plain Uint8Array, because bytes decoded from a Buffer would also be Buffers. */
const bytesOf = (hex: string) => new Uint8Array(Buffer.from(hex, 'hex'));
