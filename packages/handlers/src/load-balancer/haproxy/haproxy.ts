import {
  errorCode,
  type KeptFiles,
  readFileOnDisk,
  withDiskTimeout,
} from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { type BackEnd, unnamedBackEnd } from '../../shared/pool/back-ends.js';
import { replace } from '../../shared/pool/checked-file.js';
import type { PoolTarget } from '../../shared/pool/pool-keeper.js';
import type { PoolContents } from '../../shared/pool/pool-report.js';
import { isRunning } from '../is-running.js';
import {
  type HeldStates,
  isFree,
  nextCommands,
  noteHeldStates,
  notePlacements,
  type Placements,
  restoreCommands,
  unservedBackEnds,
} from './next-commands.js';
import { askHaproxy, showHaproxy } from './runtime-api.js';
import { type HaproxyServer, parseServers } from './servers.js';
import { contentsOf } from './stats.js';

interface HaproxyOptions {
  /** The path of the stats socket. */
  readonly socket: string;
  readonly backend: string;
  /** The file from which HAProxy restores its servers when it starts. */
  readonly state?: string | undefined;
}

/** A change takes three steps, or six if servers must be removed first to free up slots. */
const stepLimit = 10;

/** Only HAProxy and the agent need this file. HAProxy reads it as root. */
const stateFileMode = 0o640;

/** A state file is HAProxy's own output, whoever has saved it. */
const stateFile = /^(\d+\s+# be_id |\s*$)/;

/** An HAProxy backend, updated through the runtime API without a reload. */
export function haproxyBackend(
  { socket, backend, state }: HaproxyOptions,
  kept: KeptFiles,
): PoolTarget {
  const held: HeldStates = new Map();
  const placed: Placements = new Map();
  let savedServers = '';
  /** The processes that have answered, and may still be running. */
  let pids: readonly number[] = [];
  let refusal: TserfError | undefined;
  // Poll often, because HAProxy forgets its servers when it restarts without a state file.
  return { name: 'haproxy', intervalMs: 1_000, canBeEmpty: true, apply, listed, read, restore };

  async function apply(backEnds: readonly BackEnd[], signal: AbortSignal): Promise<boolean> {
    let responses = '';
    for (let step = 0; step < stepLimit; step += 1) {
      const text = await showHaproxy(socket, `servers state ${backend}`, signal);
      const servers = parseServers(text, backend);
      noteHeldStates(held, servers);
      const commands = nextCommands(servers, backEnds, held, placed);
      if (commands.length === 0) {
        refusal = undefined;
        notePlacements(placed, backEnds, held);
        await save(servers, text);
        checkSize(servers, backEnds);
        return step > 0;
      }
      responses = '';
      for (const command of commands) responses += await askHaproxy(socket, command, signal);
    }
    const reasons = new Set(responses.split('\n').filter((line) => line !== ''));
    const hint = reasons.has('Permission denied') ? " (the stats socket needs 'level admin')" : '';
    refusal = new TserfError(
      'FAILED',
      `HAProxy refused a change: ${[...reasons].join('; ')}${hint}`,
    );
    throw refusal;
  }

  async function listed(signal: AbortSignal): Promise<BackEnd[]> {
    const text = await showHaproxy(socket, `servers state ${backend}`, signal);
    return parseServers(text, backend)
      .filter((server) => !isFree(server) && server.weight > 0)
      .map((server) => ({ ...unnamedBackEnd(server), weight: server.weight }));
  }

  async function read(signal: AbortSignal): Promise<PoolContents> {
    let outputs: string[];
    try {
      const subjects = [`servers state ${backend}`, `stat ${backend} 4 -1`, 'info'];
      outputs = await Promise.all(subjects.map((subject) => showHaproxy(socket, subject, signal)));
    } catch (error) {
      // After any other error, such as a lack of permission, HAProxy may well be running.
      if (!['ECONNREFUSED', 'ENOENT'].includes(errorCode((error as Error).cause) ?? ''))
        throw error;
      return { state: 'down', reason: `nothing listens on ${socket}` };
    }
    if (refusal !== undefined) throw refusal;
    const [servers = '', stats = '', info = ''] = outputs;
    // After a reload, the old process finishes its requests, which the new one doesn't count.
    const pid = Number(/^Pid: (\d+)$/m.exec(info)?.[1]);
    pids = [pid, ...pids.filter((old) => old !== pid && isRunning(old))];
    return contentsOf(parseServers(servers, backend), stats, { countsAll: pids.length === 1 });
  }

  async function restore(backEnds: readonly BackEnd[], signal: AbortSignal): Promise<void> {
    const show = () => showHaproxy(socket, `servers state ${backend}`, signal);
    for (const command of restoreCommands(parseServers(await show(), backend), backEnds, held))
      await askHaproxy(socket, command, signal);
    const text = await show();
    await save(parseServers(text, backend), text);
  }

  function checkSize(servers: readonly HaproxyServer[], backEnds: readonly BackEnd[]): void {
    const names = unservedBackEnds(servers, backEnds).map(({ name }) => name);
    if (names.length === 0) return;
    const size = `backend '${backend}' has ${servers.length} server slots`;
    throw new TserfError(
      'MISCONFIGURED',
      `${size}, with none left for ${names.join(', ')}: raise the number in server-template`,
    );
  }

  /**
   * Saves the state file, which HAProxy reads on startup, so that servers and operator-set states
   * survive a restart or reload.
   */
  async function save(servers: readonly HaproxyServer[], text: string): Promise<void> {
    const key = JSON.stringify(servers.map((server) => ({ ...server, unchangedForMs: 0 })));
    if (state === undefined || key === savedServers) return;
    const found = await withDiskTimeout(state, () => readFileOnDisk(state));
    if (found && !stateFile.test(`${found.content}`)) await kept.keep(state, found, 'original');
    await replace(state, `${text.trim()}\n`, stateFileMode);
    savedServers = key;
  }
}
