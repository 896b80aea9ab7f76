import { CommandError, type Result, showValue } from '@tserf/command';
import { NoKeyError } from '@tserf/command/signing';
import { ownerOf } from '../protocol/auxiliary.js';
import { requestsVia, Submitter, type SubmitterOptions } from './submit.js';

/** Renews the expiring specs of a resource and of its auxiliary resources. */
export async function signAgain(options: SubmitterOptions): Promise<Result> {
  const { client, kind, resource: owner } = options;
  const specs = [];
  for (const spec of await requestsVia(client, kind).expiring({ resource: owner })) {
    const { resource, id, version, by, problem } = spec;
    if (resource !== owner && ownerOf(kind, resource) !== owner)
      throw new CommandError(`the agent proposed ${showValue(resource)} instead of ${owner}`);
    const error =
      problem === undefined
        ? await renew({ ...options, resource }, id)
        : `${problem} (repeat the original command with your own copy)`;
    specs.push({ resource, version, by, error: error ?? null });
  }
  const lines = specs.map(({ resource, version, by, error }) =>
    showValue(`${resource} ${version}, by ${by}: ${error ?? 'signed again'}`),
  );
  const ok = specs.every(({ error }) => error === null);
  return {
    text: lines.join('\n') || `Nothing to sign: ${showValue(owner)} does not expire`,
    json: { ok, specs },
    exitCode: ok ? 0 : 1,
  };
}

/** Resolves to the reason if the user lacks the role, or if a member rejects the renewal. */
async function renew(options: SubmitterOptions, specId: string): Promise<string | undefined> {
  try {
    const submitter = await Submitter.open({ ...options, checksRole: true });
    return (await submitter.operator.renew(options.resource, specId)).refusal;
  } catch (error) {
    if (error instanceof NoKeyError) return error.message.split('\n')[0];
    throw error;
  }
}
