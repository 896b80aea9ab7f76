// Records the formats of this version. See CONTRIBUTING.md, "Formats".

import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { tserfVersion } from '@tserf/agent/experimental';
import { type StateFormat, z } from '@tserf/agent/plugin';
import { TestOperator } from '@tserf/agent/testing';
import { payloadHash, wrapPayload } from '@tserf/signing';
import { encode } from '../../../agent/src/state/format.js';
import { callBody, encodeQuery, encodeSuccess, wireName } from '../../../client/src/calls/wire.js';
import {
  commandSchemas,
  contentSchemas,
  declaredCalls,
  type Fixture,
  recordedUrl,
  stateFormats,
} from './formats.js';
import { samplesOf } from './samples.js';

// What a released version has written must never be replaced.
const isReleased = execFileSync('git', ['tag', '--list', `v${tserfVersion()}`]).length > 0;
const unreleased = new URL('unreleased/', recordedUrl);
const dir = isReleased ? unreleased : new URL(`${tserfVersion()}/`, recordedUrl);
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

rmSync(unreleased, { recursive: true, force: true });
mkdirSync(dir, { recursive: true });
writeFileSync(new URL('operators', dir), `${ada.line}\n`);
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
console.log(`Recorded ${dir.pathname}`);

function stateSamples(name: string, format: StateFormat<unknown>): readonly unknown[] {
  const schema = 'entry' in format ? z.array(format.entry as z.ZodType) : format.schema;
  return handWritten[name] ?? samplesOf(schema as z.ZodType, [name]);
}

function write<Kind extends keyof Fixture>(kind: Kind, fixtures: readonly Fixture[Kind][]): void {
  const lines = fixtures.map((fixture) => `${JSON.stringify(fixture)}\n`);
  writeFileSync(new URL(`${kind}.jsonl`, dir), lines.join(''));
}
