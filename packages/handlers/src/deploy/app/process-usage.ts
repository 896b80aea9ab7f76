import { z } from '@tserf/agent/plugin';

export const processUsageSchema = z.object({
  /** The name of a process in `run`, or `container`. */
  name: z.string().max(64),
  isRunning: z.boolean(),
  /** Of the process and its children. Omitted if the system doesn't measure it. */
  memoryBytes: z.int().min(0).optional(),
  /** How often systemd or Docker has restarted it since it was started by tserf or at boot. */
  restarts: z.int().min(0),
});

/** What systemd or Docker reports about one of an app's long-running processes. */
export type ProcessUsage = Readonly<z.output<typeof processUsageSchema>>;
