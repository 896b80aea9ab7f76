import { TextDecoder } from 'node:util';
import type { LogLevel, Tags } from '@tserf/core';
import { after, errorText } from '@tserf/core/internal';
import type { ScriptPermissions } from '../auth/script-tokens.js';
import type { HandlerEvent } from '../node/events/event-pattern.js';
import {
  failureText,
  type ProcessEnd,
  type ProcessOptions,
  type ProcessResult,
  runProcess,
} from '../system/processes/run-process.js';
import { HandlerError } from './handler-queue.js';
import {
  type RpcAccess,
  rpcEnvironment,
  scriptEnvironment,
  scriptInput,
  tagCollisions,
} from './script-environment.js';
import { scriptProblem } from './script-problem.js';
import { programOf } from './script-program.js';

/** Scripts that run longer than this are logged as slow (protocol/agent §15.3). */
const slowMs = 1_000;

/** Number of trailing output bytes to log. */
const loggedBytes = 8_192;

const utf8 = new TextDecoder('utf-8', { ignoreBOM: true });

/** The parts of the agent that handlers need. */
export interface HandlerHost {
  /** Returns the node's current name and tags. */
  localNode(): { readonly name: string; readonly tags: Tags };
  /** Returns RPC credentials for one run. */
  rpc(script: ScriptPermissions): RpcAccess;
  log(level: LogLevel, text: string): void;
}

export interface Script
  extends ScriptPermissions,
    Pick<ProcessOptions, 'hasOwnGroup' | 'waitsForOutput' | 'outputLimitBytes'> {
  /** Name in the log. */
  readonly name: string;
  /** A shell command, or an executable and its arguments. */
  readonly script: string | readonly string[];
}

/**
 * Runs scripts according to Serf's contract for the environment, input, logging and query responses
 * (protocol/agent §15).
 */
export class ScriptRunner {
  readonly #host: HandlerHost;
  #checkedTags: Tags | undefined;

  constructor(host: HandlerHost) {
    this.#host = host;
  }

  /** Logs the reason if the script file cannot be run. */
  async check(level: LogLevel, { name, script }: Script): Promise<void> {
    const problem = await scriptProblem(script);
    if (problem !== undefined)
      this.#host.log(level, `agent: Cannot run script '${name}': ${problem}`);
  }

  /** @throws {HandlerError} If the script fails or is aborted. */
  async run(script: Script, event: HandlerEvent, signal: AbortSignal): Promise<void> {
    const { name } = script;
    refuseCmdSyntax(event);
    const program = programOf(script.script);
    const node = this.#host.localNode();
    const rpc = this.#host.rpc(script);
    const environment = {
      ...scriptEnvironment(process.env, node, event),
      ...rpcEnvironment(rpc),
    };
    this.#warnOfCollisions(node.tags);
    const slow = after(slowMs, () => {
      this.#host.log('WARN', `agent: Script '${name}' slow, execution exceeding 1s`);
    });
    const result = await runProcess(
      { ...script, program, environment, input: scriptInput(event) },
      signal,
    ).finally(rpc.revoke);
    slow.cancel();

    let logged = utf8.decode(result.output.subarray(-loggedBytes));
    // Redact the token, so that a script that prints its environment doesn't leak it into the log.
    if (rpc.authKey !== '') logged = logged.replaceAll(rpc.authKey, '[rpc_auth]');
    if (signal.aborted) throw new HandlerError('aborted', logged);
    this.#logOutput(script, event, result, logged);
    const failure = failureText(result.end, program.file);
    if (failure !== undefined) {
      if (isNotStarted(result.end)) await this.check('ERR', script);
      throw new HandlerError(failure, logged);
    }
    await this.#respond(event, result.output);
  }

  #logOutput(
    { name, outputLimitBytes }: Script,
    event: HandlerEvent,
    { writtenBytes, inputError }: ProcessResult,
    logged: string,
  ): void {
    if (inputError !== undefined && 'payload' in event) {
      this.#host.log('ERR', `Error writing payload: ${inputError}`);
    }
    if (writtenBytes > outputLimitBytes) {
      const cut = `generated ${writtenBytes} bytes of output, truncated to ${outputLimitBytes}`;
      this.#host.log('WARN', `agent: Script '${name}' ${cut}`);
    }
    this.#host.log('DEBUG', `agent: Event '${event.type}' script output: ${logged}`);
  }

  /** Warns only once per set of tags. */
  #warnOfCollisions(tags: Tags): void {
    if (tags === this.#checkedTags) return;
    this.#checkedTags = tags;
    for (const text of tagCollisions(tags)) this.#host.log('WARN', `agent: ${text}`);
  }

  async #respond(event: HandlerEvent, output: Uint8Array): Promise<void> {
    if (event.type !== 'query' || output.length === 0) return;
    try {
      await event.respond(output);
    } catch (error) {
      const reason = errorText(error);
      const text = `agent: Failed to respond to query 'query: ${event.name}': ${reason}`;
      this.#host.log('WARN', text);
    }
  }
}

/**
 * On Windows, rejects event names that contain cmd.exe metacharacters. Unlike `/bin/sh`, cmd.exe
 * expands variables before it parses a line, so `echo %SERF_USER_EVENT%` would run any commands
 * that a sender injected into the name.
 */
function refuseCmdSyntax(event: HandlerEvent): void {
  if (process.platform !== 'win32' || !('name' in event) || !/["&|<>^()%\r\n]/.test(event.name))
    return;
  const characters = 'one of " & | < > ^ ( ) % or a line break';
  throw new HandlerError(
    `not run: the event name contains ${characters}, which cmd.exe would interpret`,
    '',
  );
}

/** A shell exits with 126 when it cannot execute a file, and with 127 when it does not find it. */
function isNotStarted(end: ProcessEnd): boolean {
  return (
    end.type === 'not started' || (end.type === 'exited' && (end.code === 126 || end.code === 127))
  );
}
