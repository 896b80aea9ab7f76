// Measures rows of the `request` benchmark for one transport, and prints the results as JSON. This
// process is the caller, and starts the responder with the same Node.js options. To profile both:
//
//   node --cpu-prof --cpu-prof-dir=tmp/profiles tools/bench/request-peer.mjs tserf medium
//
// The built package starts its engine thread without these options. To profile that thread too, run
// from source, by adding `--import ./tools/run/ts-in-workers.mjs --conditions @tserf/source`. In a
// profile's name, the process ID is followed by the thread's.
import { execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { isInstalled } from '../build/setup.mjs';
import { fetchRequest, parseOrder, patternOf } from './peers/service.mjs';

const transports = ['tserf', 'nats', 'moleculer', 'https'];
const rows = {
  latency: { measure: measureEcho, bytes: 100, inFlight: 1, seconds: 1.5 },
  small: { measure: measureEcho, bytes: 100, inFlight: 32, seconds: 1.5 },
  typed: { measure: measureTyped, bytes: 100, inFlight: 32, seconds: 1.5 },
  medium: { measure: measureEcho, bytes: 50_000, inFlight: 8, seconds: 1.5 },
  large: { measure: measureFetch, bytes: 1_000_000, inFlight: 4, seconds: 1.5 },
  stream: { measure: measureStream, bytes: 1_000_000_000, chunkBytes: 65_536, seconds: 30 },
};
/** The first row also has to wait for the JIT. */
const warmUpSecondsOf = { firstRow: 1.5, laterRow: 0.5 };
const warmUpStreamBytes = 32_000_000;

const usage = `Usage: node tools/bench/request-peer.mjs TRANSPORT ROW... [OPTION]...

Transports: ${transports.join(', ')}
Rows:       latency, small, medium (echoes); typed (an object, validated on both sides);
            large (a small request, a large response); stream

  --bytes=N        The size of the echo, the large response or the whole stream
  --in-flight=N    Concurrent calls (not for the stream)
  --chunk-bytes=N  The size of the stream's chunks
  --seconds=N      How long to measure; the stream may end earlier`;

const { transport, selected } = readCommandLine();
if (transport === 'nats' || transport === 'moleculer') installPeers();

const responder = fork(join(import.meta.dirname, 'request-responder.mjs'), [transport]);
responder.on('exit', (code, signal) => fail(`The responder exited early (${signal ?? code})`));
const [address] = await once(responder, 'message');
const { connect } = await import(`./peers/${transport}.mjs`);
const client = await connect(address);

const results = {};
for (const [index, [name, { measure, ...settings }]] of selected.entries()) {
  const warmUpSeconds = index === 0 ? warmUpSecondsOf.firstRow : warmUpSecondsOf.laterRow;
  results[name] = { ...settings, ...(await measure({ ...settings, warmUpSeconds })) };
}
console.log(JSON.stringify(results));
// The responder exits when this process does.
process.exit();

function readCommandLine() {
  const settingOfFlag = {
    bytes: 'bytes',
    'in-flight': 'inFlight',
    'chunk-bytes': 'chunkBytes',
    seconds: 'seconds',
  };
  const flags = Object.keys(settingOfFlag).map((flag) => [flag, { type: 'string' }]);
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: Object.fromEntries(flags),
  });
  const [transport, ...names] = positionals;
  if (!transports.includes(transport) || names.length === 0) fail(usage);
  const selected = names.map((name) => {
    if (!Object.hasOwn(rows, name)) fail(usage);
    const row = { ...rows[name] };
    for (const [flag, text] of Object.entries(values)) {
      const setting = settingOfFlag[flag];
      const value = Number(text);
      if (!(setting in row)) fail(`--${flag} doesn't apply to the row '${name}'`);
      if (!(value > 0)) fail(`--${flag} must be a positive number, got '${text}'`);
      row[setting] = flag === 'seconds' ? value : Math.ceil(value);
    }
    return [name, row];
  });
  return { transport, selected };
}

function installPeers() {
  const dir = join(import.meta.dirname, 'peers');
  if (isInstalled(dir)) return;
  console.error('Installing the NATS client and Moleculer …');
  execFileSync('npm', ['ci', '--include=dev', '--loglevel=error'], {
    cwd: dir,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
}

function measureEcho(settings) {
  return measureBytes('echo', patternOf(settings.bytes), settings);
}

function measureFetch(settings) {
  return measureBytes('fetch', fetchRequest(settings.bytes), settings);
}

function measureBytes(name, request, settings) {
  const pattern = patternOf(settings.bytes);
  return measureCalls(settings, async () => {
    const response = await client.call(name, request);
    checkLength(response.length, settings.bytes);
    checkEnds(response, pattern, 0);
  });
}

function measureTyped(settings) {
  const order = { customer: 'ada', count: 1, note: '' };
  order.note = 'x'.repeat(Math.max(0, settings.bytes - JSON.stringify(order).length));
  const byHand = async (value) =>
    parseOrder(await client.call('validate', Buffer.from(JSON.stringify(value))));
  const { typed = byHand } = client;
  return measureCalls(settings, async () =>
    checkLength((await typed(order)).note.length, order.note.length),
  );
}

async function measureCalls({ inFlight, seconds, warmUpSeconds }, call) {
  await latenciesOf(call, inFlight, warmUpSeconds);

  const cpuBefore = await bothCpuMicros();
  const fromMs = performance.now();
  const latencies = await latenciesOf(call, inFlight, seconds);
  const elapsedMs = performance.now() - fromMs;
  const cpuAfter = await bothCpuMicros();
  return {
    latencyMs: latencies.toSorted((a, b) => a - b)[latencies.length >> 1],
    perSecond: (1_000 * latencies.length) / elapsedMs,
    cpuMicros: (cpuAfter - cpuBefore) / latencies.length,
  };
}

async function latenciesOf(call, inFlight, seconds) {
  const latencies = [];
  const untilMs = performance.now() + 1_000 * seconds;
  async function callBackToBack() {
    let fromMs = performance.now();
    while (fromMs < untilMs) {
      await call();
      const nowMs = performance.now();
      latencies.push(nowMs - fromMs);
      fromMs = nowMs;
    }
  }
  await Promise.all(Array.from({ length: inFlight }, callBackToBack));
  return latencies;
}

async function measureStream({ bytes, chunkBytes, seconds }) {
  await readStream(Math.min(bytes, warmUpStreamBytes), chunkBytes, Number.POSITIVE_INFINITY);
  const fromMs = performance.now();
  const readBytes = await readStream(bytes, chunkBytes, fromMs + 1_000 * seconds);
  const elapsedMs = performance.now() - fromMs;
  return { readBytes, megabytesPerSecond: readBytes / 1_000 / elapsedMs, peakMiB: peakMiB() };
}

/** Returns the number of bytes that arrived before the stream ended or the time was up. */
async function readStream(totalBytes, chunkBytes, untilMs) {
  const pattern = patternOf(chunkBytes);
  let readBytes = 0;
  for await (const chunk of client.stream(totalBytes, chunkBytes)) {
    checkEnds(chunk, pattern, readBytes);
    readBytes += chunk.length;
    if (performance.now() >= untilMs) return readBytes;
  }
  checkLength(readBytes, totalBytes);
  return readBytes;
}

function checkLength(actual, expected) {
  if (actual !== expected) throw new Error(`the response has ${actual} bytes, not ${expected}`);
}

/** Checks the first and last of `bytes`, which start at `offset` in a repeating `pattern`. */
function checkEnds(bytes, pattern, offset) {
  const last = bytes.length - 1;
  const isIntact =
    bytes[0] === pattern[offset % pattern.length] &&
    bytes[last] === pattern[(offset + last) % pattern.length];
  if (!isIntact) throw new Error(`the response has wrong bytes after offset ${offset}`);
}

/** Counts all threads of the caller and the responder, but not a broker. */
async function bothCpuMicros() {
  responder.send('cpu');
  const [remote] = await once(responder, 'message');
  const local = process.cpuUsage();
  return local.user + local.system + remote.user + remote.system;
}

/** `resourceUsage().maxRSS` won't do, because it includes the parent's memory before the exec. */
function peakMiB() {
  const [, kibibytes] = /VmHWM:\s+(\d+) kB/.exec(readFileSync('/proc/self/status', 'utf8'));
  return Number(kibibytes) / 1024;
}

function fail(message) {
  console.error(message);
  process.exit(1);
}
