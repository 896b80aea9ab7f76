// The stable entry points. Every export of these is a promise: see docs/reference/stability.md.
export * as agentPlugin from '@tserf/agent/plugin';
export * as agentTesting from '@tserf/agent/testing';
export * as client from '@tserf/client';
export * as command from '@tserf/command';
export * as commandTesting from '@tserf/command/testing';
export * as core from '@tserf/core';
export * as coreTesting from '@tserf/core/testing';
