import type { ServerResponse } from 'node:http';
import type { HttpClient, HttpHost, Recorder } from '@tserf/agent/http';
import type { z } from '@tserf/agent/plugin';
import type { Runs } from '../view/runs.js';
import type { Viewers } from '../view/viewers.js';

/** The context of one request. */
export interface Call {
  readonly host: HttpHost;
  readonly recorder: Recorder;
  readonly runs: Runs;
  readonly viewers: Viewers;
  readonly client: HttpClient;
  /** Names the client in the timeline. */
  readonly by: string;
  readonly response: ServerResponse;
}

/** An operation of the API. Input validation and the OpenAPI document are derived from it. */
export interface Route<Input = unknown, Output = unknown> {
  /** `GET` needs the permission `read`. Other routes check permissions themselves. */
  readonly method: 'GET' | 'POST';
  /** May end with `{name}`. */
  readonly path: string;
  readonly summary: string;
  /** The permissions that a client needs, in Markdown. This field is for documentation only. */
  readonly permissions: string;
  /** The body, or the parameters of a `GET`. */
  readonly input?: z.ZodType<Input>;
  readonly output?: z.ZodType<Output>;
  /**
   * For routes that have no `output`, the server-sent events that `run` sends before it resolves.
   */
  readonly events?: Readonly<Record<string, z.ZodType>>;
  run(call: Call, input: Input): Promise<NoInfer<Output>>;
}

export const defineRoute = <Input, Output>(route: Route<Input, Output>): Route => route;
