import { CommandError, didYouMean, type RpcClient } from '@tserf/command';
import { readStatus, requestsOf } from '@tserf/rollout/protocol';
import { findAppNodes } from '../../app/find-nodes.js';
import { kind } from '../../protocol.js';
import { resourceOf } from '../../secrets/names.js';
import { type SecretSummary, secretsProtocol } from '../../secrets/protocol.js';

/** A secret and its distribution across nodes. */
export interface SecretState extends SecretSummary {
  /** The nodes of the app that lack this version. */
  readonly missingOn: readonly { readonly node: string; readonly reason: string }[];
  readonly warning: string | undefined;
}

/** The cluster's view of an app's secrets. */
export interface Overview {
  /** The nodes that have the app in their configuration. */
  readonly nodes: readonly string[];
  /** Whether any of those nodes has a release. */
  readonly isReleased: boolean;
  /** Sorted by name. A secret whose `unset` was interrupted has the version `unset`. */
  readonly secrets: readonly SecretState[];
}

/** @throws {CommandError} If no node has the app. */
export async function askOverview(client: RpcClient, app: string): Promise<Overview> {
  const { status } = requestsOf(kind.protocol, (request, input) => client.call(request, input));
  // This also brings the agent's desired state up to date.
  const reports = (await readStatus(status, app))[0]?.nodes ?? [];
  // An app that was removed has no status, but may still have secrets.
  const nodes =
    reports.length > 0
      ? reports.map(({ name }) => name)
      : (await findAppNodes(client, app, {})).configured;
  if (nodes.length === 0) {
    const known = (await readStatus(status)).map(({ resource }) => resource);
    throw new CommandError(`no node has an app '${app}'${didYouMean(app, known)}`);
  }
  const summaries = await client.call(secretsProtocol.requests.secrets, { app });
  const states = await readStatus((page) => status({ ...page, owner: app }));
  const secrets = summaries.map((secret): SecretState => {
    const resource = resourceOf(app, secret.name);
    const stored = states.find((each) => each.resource === resource)?.nodes ?? [];
    const missingOn = nodes.flatMap((node) => {
      const report = stored.find(({ name }) => name === node);
      return report?.isCurrent
        ? []
        : { node, reason: report?.problem ?? 'the secret has not arrived yet' };
    });
    return { ...secret, missingOn, warning: stored.find(({ warning }) => warning)?.warning };
  });
  return {
    nodes,
    isReleased: reports.some(({ version }) => version !== undefined),
    secrets,
  };
}
