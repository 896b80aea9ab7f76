import { randomUUID } from 'node:crypto';
import { readJson, throwIfAborted, withSignal } from '@tserf/core/internal';
import * as z from 'zod';
import type { Engine } from '../engine/engine.js';
import { statusOf, unlessNotFound } from '../engine/engine-error.js';
import { type Cluster, labels } from '../inventory/find.js';
import type { ClusterSettings } from '../inventory/settings.js';
import { confinement } from './container.js';
import { textOf } from './members.js';
import type { ClusterSecrets } from './secrets.js';

/** How long the image may take to show its configuration, which includes loading its plugins. */
const showTimeoutMs = 30_000;

const shownConfigSchema = z.object({
  settings: z.object({
    handlers: z.array(z.unknown()).optional(),
    operators: z.string().optional(),
    encrypt_key: z.string().optional(),
    keyring_file: z.string().optional(),
    trusted_network: z.boolean().optional(),
  }),
});

/** Turns encryption on if the caller has given a key, or if the existing cluster has one. */
export function withKnownKey(
  settings: ClusterSettings,
  existing: Cluster | undefined,
  { encryptionKey }: ClusterSecrets = {},
): ClusterSettings {
  const isEncrypted =
    encryptionKey !== undefined || (settings.isEncrypted ?? existing?.settings?.isEncrypted);
  return isEncrypted ? { ...settings, isEncrypted } : settings;
}

/**
 * Turns encryption on for a new cluster whose agents would refuse to start without a key. Their
 * configuration is in the image, so a temporary container has to show it. Changes nothing if the
 * engine doesn't have the image. Rejects with the engine's error.
 */
export async function withNeededKey(
  docker: Engine,
  settings: ClusterSettings,
  existing: Cluster | undefined,
  signal?: AbortSignal,
): Promise<ClusterSettings> {
  if (existing?.settings !== undefined || settings.isEncrypted !== undefined) return settings;
  // An agent reads only the files that its flags name.
  if (!settings.agentArgs?.length) return settings;
  const image = await unlessNotFound(docker.getImage(settings.image).inspect());
  if (image === undefined) return settings;
  const program = [image.Config.Entrypoint ?? []].flat().at(-1);
  if (program === undefined || /(^|\/)serf$/.test(program)) return settings;
  const shown = await showConfig(docker, settings, signal);
  return needsKey(shown) ? { ...settings, isEncrypted: true } : settings;
}

/**
 * Applies the agent's rule to the output of `tserf config show`. Any other output needs no key,
 * because the image has no tserf, or its agent will fail with the same error and report it.
 */
export function needsKey(output: string): boolean {
  const shown = readJson(shownConfigSchema, output);
  if (shown === undefined) return false;
  const { handlers, operators, encrypt_key, keyring_file, trusted_network } = shown.settings;
  return (
    Boolean(handlers?.length || operators) && !(encrypt_key || keyring_file || trusted_network)
  );
}

async function showConfig(
  docker: Engine,
  settings: ClusterSettings,
  signal: AbortSignal | undefined,
): Promise<string> {
  const container = await docker.createContainer({
    Image: settings.image,
    Cmd: ['config', 'show', '-format=json', ...(settings.agentArgs ?? [])],
    Labels: { [labels.run]: randomUUID() },
    HostConfig: { ...confinement(settings), NetworkMode: settings.network },
  });
  return withSignal(signal ? [signal] : [], showTimeoutMs, async (abortSignal) => {
    try {
      await container.start();
      await container.wait({ abortSignal });
      return textOf(await container.logs({ stdout: true }));
    } catch (error) {
      throwIfAborted(signal);
      // An entrypoint may ignore its arguments. One that can't start fails again for the first node.
      if (abortSignal.aborted || statusOf(error) !== undefined) return '';
      throw error;
    } finally {
      await container.remove({ force: true, v: true });
    }
  });
}
