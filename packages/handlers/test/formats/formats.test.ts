import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { tserfVersion } from '@tserf/agent/experimental';
import {
  featureRefusal,
  parseTrust,
  splitSignedText,
  unwrapPayload,
  verifyCommand,
} from '@tserf/signing';
import { describe, expect, test } from 'vitest';
import { parseNodeCommand } from '../../../agent/src/maintenance/command.js';
import { decode } from '../../../agent/src/state/format.js';
import { decodeQuery, decodeReply, parseInput, wireName } from '../../../client/src/calls/wire.js';
import { readEntries } from '../../../rollout/src/store/jobs.js';
import { tempDir } from '../../../rollout/test/content/test-store.js';
import {
  commandSchemas,
  contentSchemas,
  declaredCalls,
  type Fixture,
  recordedUrl,
  stateFormats,
  storeLimits,
} from './formats.js';

const versions = readdirSync(recordedUrl);
const formats = await stateFormats();
const calls = await declaredCalls();

function recorded<Kind extends keyof Fixture>(version: string, kind: Kind): Fixture[Kind][] {
  const text = readFileSync(new URL(`${version}/${kind}.jsonl`, recordedUrl), 'utf8');
  return text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
}

const callNamed = (name: string) => calls.get(name) ?? expect.unreachable(`${name} is gone`);

/** Checks that nothing was dropped or replaced. A later version may add defaults. */
function expectKept(name: string, read: unknown, written: unknown): void {
  expect({ read }, name).toMatchObject({ read: written });
}

test('every format has been recorded (run "npm run record:formats")', () => {
  const missing = (kind: keyof Fixture, names: Iterable<string>) => {
    const known = new Set(versions.flatMap((each) => recorded(each, kind)).map(({ name }) => name));
    return [...names].filter((name) => !known.has(name));
  };

  expect(versions).toContain(tserfVersion());
  expect([
    ...missing('state-files', formats.keys()),
    ...missing('inputs', calls.keys()),
    ...missing('contents', Object.keys(contentSchemas)),
    ...missing('commands', Object.keys(commandSchemas)),
  ]).toEqual([]);
});

describe.for(versions)('this version reads what tserf %s', (version) => {
  test('stored in its state files', () => {
    for (const { name, file } of recorded(version, 'state-files')) {
      const format = formats.get(name) ?? expect.unreachable(`${name} is gone`);
      const { value, damage } = decode(format, JSON.stringify(file));

      expect(damage, name).toBeUndefined();
      expectKept(name, value, Object(file).data);
    }
  });

  test('stored of a release: its packs and its manifest', () => {
    for (const { name, manifest, entries, packs } of recorded(version, 'stores')) {
      const storeDir = tempDir();
      for (const [id, pack] of Object.entries(packs))
        writeFileSync(join(storeDir, id), pack, 'base64');

      // This checks the content of every file against its hashes.
      const read = readEntries({ storeDir, limits: storeLimits, manifest });

      expectKept(name, read, entries);
    }
  });

  test('sent in its requests and queries', async () => {
    for (const { name, query, payload } of recorded(version, 'inputs')) {
      const call = callNamed(name);
      const body = decodeQuery(Buffer.from(payload)) ?? expect.unreachable(name);
      const sent = JSON.parse(Buffer.from(body.json).toString());

      expect([wireName({ ...call, kind: 'query' }), call.version]).toEqual([query, body.version]);
      expectKept(name, await parseInput(call.input, body.json), sent);
    }
  });

  test('replied', async () => {
    for (const { name, payload } of recorded(version, 'replies'))
      expectKept(
        name,
        await decodeReply(callNamed(name), Buffer.from(payload)),
        JSON.parse(payload),
      );
  });

  test('put into the content of its specs', () => {
    for (const { name, content } of recorded(version, 'contents'))
      expectKept(name, contentSchemas[name]?.parse(content), content);
  });

  test('signed', () => {
    const operators = readFileSync(new URL(`${version}/operators`, recordedUrl), 'utf8');
    for (const command of recorded(version, 'commands')) {
      const { text, understood } = readCommand(command);

      expect(verifyCommand(text, parseTrust({ operators })).refusal, text).toBeUndefined();
      expect(understood, text).toBeDefined();
      expect(featureRefusal('web-1', text, understood ?? {})).toBeUndefined();
    }
  });
});

function readCommand({ name, text }: Fixture['commands']) {
  if (name === 'event')
    return { text: unwrapPayload(Buffer.from(text, 'base64'))?.text ?? '', understood: {} };
  if (name === 'maintenance') return { text, understood: parseNodeCommand(text) };
  return { text, understood: commandSchemas[name]?.parse(JSON.parse(splitSignedText(text).json)) };
}
