import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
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
import { convertFlagSpec, signedFlagSpec } from '../../../rollout/src/protocol/flag-specs.js';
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

const samples = readdirSync(recordedUrl);
const formats = await stateFormats();
const calls = await declaredCalls();

/** The commits whose specs have flags. Their state opens, but their agents can't be talked to. */
const earlyCommits = ['f5dd0d67', '58231df8'];

/** The fields of their state files that are not read as they were written, by format and path. */
const replacedFields = [
  // These are converted, which the tests of each conversion check.
  /^journalFormat\.pending\.(phase|times|attempts?|failure|isRollingBack|keepsVersion|isHalted)$/,
  /^historyFormat\.\d+\.version$/,
  /^storedSecretsFormat\.hasHeldValues$/,
  // A renewal extended the signature of an expiring key, and those can no longer sign specs.
  /\.renewal$/,
  // Nodes report these again.
  /^inventoryFormat\.entries\.\d+\.entry\.services\.\d+\.settings$/,
  /^savedRolloutFormat\.nodes\.\d+\.impact\.isTentative$/,
];

function recorded<Kind extends keyof Fixture>(sample: string, kind: Kind): Fixture[Kind][] {
  const text = readFileSync(new URL(`${sample}/${kind}.jsonl`, recordedUrl), 'utf8');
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

/** Returns the paths of what was dropped or replaced. */
function changedPaths(path: string, read: unknown, written: unknown): string[] {
  if (Object(written) !== written || Object(read) !== read) return read === written ? [] : [path];
  if (Array.isArray(written) && written.length !== Object(read).length) return [path];
  return Object.entries(Object(written)).flatMap(([key, value]) =>
    changedPaths(`${path}.${key}`, Object(read)[key], value),
  );
}

test('every format has been recorded (run "npm run record:formats")', () => {
  const missing = (kind: keyof Fixture, names: Iterable<string>) => {
    const known = new Set(recorded('current', kind).map(({ name }) => name));
    return [...names].filter((name) => !known.has(name));
  };

  expect([
    ...missing('state-files', formats.keys()),
    ...missing('inputs', calls.keys()),
    ...missing('contents', Object.keys(contentSchemas)),
    ...missing('commands', Object.keys(commandSchemas)),
  ]).toEqual([]);
});

describe.for(samples)('this version reads what %s', (sample) => {
  const isEarly = earlyCommits.includes(sample);

  test('stored in its state files', () => {
    for (const { name, file } of recorded(sample, 'state-files')) {
      const format = formats.get(name) ?? expect.unreachable(`${name} is gone`);
      const { value, damage } = decode(format, JSON.stringify(file));
      const changed = changedPaths(name, value, Object(file).data);
      const isReplaced = (path: string) =>
        isEarly && replacedFields.some((each) => each.test(path));

      expect(damage, name).toBeUndefined();
      expect(changed.filter((path) => !isReplaced(path))).toEqual([]);
    }
  });

  test('stored of a release: its packs and its manifest', () => {
    for (const { name, manifest, entries, packs } of recorded(sample, 'stores')) {
      const storeDir = tempDir();
      for (const [id, pack] of Object.entries(packs))
        writeFileSync(join(storeDir, id), pack, 'base64');

      // This checks the content of every file against its hashes.
      const read = readEntries({ storeDir, limits: storeLimits, manifest });

      expectKept(name, read, entries);
    }
  });

  test('put into the content of its specs', () => {
    for (const { name, content } of recorded(sample, 'contents'))
      expectKept(name, contentSchemas[name]?.parse(content), content);
  });

  test('signed', () => {
    const operators = readFileSync(new URL(`${sample}/operators`, recordedUrl), 'utf8');
    // Renewals are no longer read. See `replacedFields`.
    const isRenewal = ({ text }: Fixture['commands']) => text.includes('"action":"renewal"');
    for (const command of recorded(sample, 'commands').filter((each) => !isRenewal(each))) {
      const hasFlags = isEarly && command.name === 'spec';
      const { text, understood } = hasFlags ? readFlagSpec(command) : readCommand(command);

      expect(verifyCommand(text, parseTrust({ operators })).refusal, text).toBeUndefined();
      expect(understood, text).toBeDefined();
      expect(featureRefusal('web-1', text, understood ?? {})).toBeUndefined();
    }
  });
});

const peers = samples.filter((sample) => !earlyCommits.includes(sample));

describe.for(peers)('this version understands what %s', (sample) => {
  test('sent in its requests and queries', async () => {
    for (const { name, query, payload } of recorded(sample, 'inputs')) {
      const call = callNamed(name);
      const body = decodeQuery(Buffer.from(payload)) ?? expect.unreachable(name);
      const sent = JSON.parse(Buffer.from(body.json).toString());

      expect([wireName({ ...call, kind: 'query' }), call.version]).toEqual([query, body.version]);
      expectKept(name, await parseInput(call.input, body.json), sent);
    }
  });

  test('replied', async () => {
    for (const { name, payload } of recorded(sample, 'replies'))
      expectKept(
        name,
        await decodeReply(callNamed(name), Buffer.from(payload)),
        JSON.parse(payload),
      );
  });
});

/** Checks that a spec with flags has a meaning, and returns the fields as they were signed. */
function readFlagSpec({ text }: Fixture['commands']) {
  const { json } = splitSignedText(text);
  expect(convertFlagSpec(json) === undefined, text).toBe(JSON.parse(json).isDryRun === true);
  return { text, understood: signedFlagSpec(json) };
}

function readCommand({ name, text }: Fixture['commands']) {
  if (name === 'event')
    return { text: unwrapPayload(Buffer.from(text, 'base64'))?.text ?? '', understood: {} };
  if (name === 'maintenance') return { text, understood: parseNodeCommand(text) };
  return { text, understood: commandSchemas[name]?.parse(JSON.parse(splitSignedText(text).json)) };
}
