// The timing of the site and of its faults.
import { recoveryMs, statusDelayMs } from './checks/detection-times.ts';

/** Shorter than the defaults, so that a run has more episodes. */
export const appTiming = {
  drain: '3s',
  health_timeout: '12s',
  healthy_for: '2s',
  command_timeout: '20s',
};

export const healthInterval = '500ms';

/** A lease lasts 30 s from its last renewal, which may precede a fault by a few seconds. */
export const withinLeaseMs = 22_000;
export const beyondLeaseMs = 32_000;

/** A fault of this length lasts as long as the command. */
export const untilExit = { forMs: 90_000, endsAtExit: true };

/** A starved agent gets this share of each second. */
export const starvedCpuPercent = 3;

/** How long the site must look right to count as settled. Each server gets several requests. */
export const settledForMs = 3_000;

/** An outage of this length puts `tserf status` to the test on every agent. */
export const provingOutageMs = statusDelayMs + recoveryMs + 6_000;
