import { z } from '@tserf/agent/plugin';
import type { ProcessUsage } from '../app/process-usage.js';
import type { Docker } from './docker.js';

const stateSchema = z.tuple([z.string(), z.int()]);

const binaryUnits = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

/** It takes Docker a second or two to measure a container. */
export async function containerUsage(
  docker: Docker,
  container: string,
  signal: AbortSignal,
): Promise<ProcessUsage> {
  const template = '[{{json .State.Status}}, {{.RestartCount}}]';
  const [status, restarts] = await docker.inspect(container, template, stateSchema, signal);
  const usage = { name: 'container', isRunning: status === 'running', restarts };
  if (!usage.isRunning) return usage;
  const [text = ''] = await docker.format(
    ['stats', '--no-stream', container],
    '{{.MemUsage}}',
    signal,
  );
  return { ...usage, memoryBytes: bytesIn(text) };
}

/** Reads the first amount of a text such as `12.5MiB / 3.8GiB`. Zero means that it is unknown. */
function bytesIn(text: string): number | undefined {
  const [, amount, unit = ''] = /^([\d.]+)(\w+)/.exec(text) ?? [];
  const power = binaryUnits.indexOf(unit);
  return (power >= 0 && Math.round(Number(amount) * 1_024 ** power)) || undefined;
}
