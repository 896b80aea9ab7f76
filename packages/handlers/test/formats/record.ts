// `record.ts DIR` derives samples of every format from its schema. `npm run record:formats` runs it.

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type StateFormat, z } from '@tserf/agent/plugin';
import { TestOperator } from '@tserf/agent/testing';
import { payloadHash, wrapPayload } from '@tserf/signing';
import { encode } from '../../../agent/src/state/format.js';
import { callBody, encodeQuery, encodeSuccess, wireName } from '../../../client/src/calls/wire.js';
import { chunksIn } from '../../../rollout/src/manifest/batches.js';
import { chunkBytes } from '../../../rollout/src/manifest/manifest.js';
import { FileSet } from '../../../rollout/src/source/file-set.js';
import { findMissing, writeBatch } from '../../../rollout/src/store/jobs.js';
import { compress } from '../../../rollout/src/store/pack.js';
import {
  commandSchemas,
  contentSchemas,
  declaredCalls,
  type Fixture,
  stateFormats,
  storeLimits,
} from './formats.js';
import { samplesOf } from './samples.js';

const [dir = ''] = process.argv.slice(2);
if (dir === '') throw new Error('name a directory, or run "npm run record:formats"');
const ada = new TestOperator('ada');
const textOf = (bytes: Uint8Array) => new TextDecoder().decode(bytes);

const maintenanceCommands = [
  { action: 'maintenance', verb: 'start', untilMs: 2, reason: 'new disk' },
  { action: 'maintenance', verb: 'end' },
  { action: 'retire', verb: 'retire' },
].map((fields) => ada.sign({ ...fields, resource: 'web-1', atMs: 1, allowDowntime: true }));

/** The data of the formats that don't use Zod. */
const handWritten: Readonly<Record<string, readonly unknown[]>> = {
  recordsFormat: [
    {
      firstStartMs: 1,
      isRetiring: true,
      records: maintenanceCommands.map((text) => ({
        text,
        by: 'ada',
        trustedUntilMs: 2,
        isReplaced: true,
      })),
    },
  ],
};

const calls = [...(await declaredCalls())];
const hello = Buffer.from('hello');
const event = ada.sign({ action: 'event', resource: 'greet', atMs: 1, sha256: payloadHash(hello) });

writeFileSync(join(dir, 'operators'), `${ada.line}\n`);
write(
  'state-files',
  [...(await stateFormats())].flatMap(([name, format]) =>
    stateSamples(name, format).map((data) => ({ name, file: JSON.parse(encode(format, data)) })),
  ),
);
write(
  'inputs',
  calls.flatMap(([name, call]) =>
    samplesOf(call.input as z.ZodType, [name]).map((input) => ({
      name,
      query: wireName({ ...call, kind: 'query' }),
      payload: textOf(encodeQuery(callBody(call, input, {}), call.output === undefined)),
    })),
  ),
);
write(
  'replies',
  calls.flatMap(([name, { output }]) =>
    (output ? samplesOf(output as z.ZodType, [name]) : []).map((reply) => ({
      name,
      payload: textOf(encodeSuccess(reply)),
    })),
  ),
);
write(
  'contents',
  Object.entries(contentSchemas).flatMap(([name, schema]) =>
    samplesOf(schema, [name]).map((content) => ({ name, content })),
  ),
);
write('commands', [
  ...Object.entries(commandSchemas).flatMap(([name, schema]) =>
    samplesOf(schema, [name]).map((fields) => ({
      name,
      text: ada.sign({ action: name, resource: 'shop', atMs: 1, ...Object(fields) }),
    })),
  ),
  ...maintenanceCommands.map((text) => ({ name: 'maintenance', text })),
  { name: 'event', text: Buffer.from(wrapPayload(event, hello)).toString('base64') },
]);
write('stores', [storeOf('release', sampleRelease())]);

function stateSamples(name: string, format: StateFormat<unknown>): readonly unknown[] {
  const schema = 'entry' in format ? z.array(format.entry as z.ZodType) : format.schema;
  return handWritten[name] ?? samplesOf(schema as z.ZodType, [name]);
}

/** Has every type of entry, an empty file, and a file of two chunks. */
function sampleRelease(): FileSet {
  const contents = new Map([
    ['empty', Buffer.alloc(0)],
    ['lib/large.txt', Buffer.alloc(chunkBytes + 1, 'tserf')],
    ['lib/small.txt', hello],
  ]);
  const files = FileSet.of(contents, storeLimits);
  const link = { path: 'link', type: 'link', target: 'lib/small.txt' } as const;
  return new FileSet([...files.contents.entries, link], files, storeLimits);
}

/** Uploads the files to an empty store, and returns what that leaves on disk. */
function storeOf(name: string, files: FileSet): Fixture['stores'] {
  const { manifest } = files;
  const storeDir = mkdtempSync(join(tmpdir(), 'tserf-store-'));
  const input = { storeDir, limits: storeLimits, manifest };
  const nextBatch = () => findMissing({ ...input, withFiles: true, scrubs: false }).batches[0];
  for (let batch = nextBatch(); batch !== undefined; batch = nextBatch()) {
    const chunks = chunksIn(batch, files.chunks) ?? [];
    const bytes = compress(Buffer.concat(chunks.map(({ sha256 }) => files.read(sha256))));
    if (!writeBatch({ ...input, batch, bytes })) throw new Error(`the batch ${batch} was refused`);
  }
  const packs = Object.fromEntries(
    readdirSync(storeDir).map((id) => [id, readFileSync(join(storeDir, id), 'base64')]),
  );
  rmSync(storeDir, { recursive: true });
  return { name, manifest, entries: files.contents.entries, packs };
}

function write<Kind extends keyof Fixture>(kind: Kind, fixtures: readonly Fixture[Kind][]): void {
  const lines = fixtures.map((fixture) => `${JSON.stringify(fixture)}\n`);
  writeFileSync(join(dir, `${kind}.jsonl`), lines.join(''));
}
