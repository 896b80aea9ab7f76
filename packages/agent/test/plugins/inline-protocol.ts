import { defineProtocol, type Permission } from '@tserf/client';
import { callBody, requestOutput } from '@tserf/client/protocol';
import { z } from 'zod';
import type { Handlers } from '../../src/handlers/handlers.js';

type Calls = Readonly<Record<string, Permission | { permission: Permission; signed: string }>>;

/**
 * Returns the source code of a protocol whose calls accept anything, for plugin files that import
 * nothing. `signed` names an action.
 */
export function protocolSource(
  plugin: string,
  calls: { requests?: Calls; queries?: Calls },
): string {
  const any = "{ '~standard': { validate: (value) => ({ value }) } }";
  const group = (kind: string, declared: Calls = {}) =>
    Object.entries(declared).map(([name, call]) => {
      const { permission, signed } =
        typeof call === 'string' ? { permission: call, signed: '' } : call;
      const signing = signed && `signed: { action: '${signed}', resource: String }`;
      return `${name}: { kind: '${kind}', plugin: '${plugin}', name: '${name}', permission: '${permission}', input: ${any}, output: ${any}, ${signing} }`;
    });
  return `{ plugin: '${plugin}', traits: [], requests: { ${group('request', calls.requests)} }, queries: { ${group('query', calls.queries)} } }`;
}

/** Returns the client-side declaration of a request from `protocolSource`. */
export function anyRequest(plugin: string, name: string) {
  const requests = { any: { permission: 'plugin', input: z.any(), output: z.any() } } as const;
  return { ...defineProtocol({ plugin, requests }).requests.any, name };
}

/** Sends a request to a plugin, and resolves to its output. */
export async function callPlugin(
  handlers: Handlers,
  plugin: string,
  name: string,
  input?: unknown,
) {
  const request = { handler: plugin, plugin, name, ...callBody({ version: 1 }, input, {}) };
  const outcome = await handlers.plugins.answerRequest(request);
  if (outcome.status === 'error') throw new Error(outcome.message);
  return requestOutput(anyRequest(plugin, name), outcome.reply, {});
}
