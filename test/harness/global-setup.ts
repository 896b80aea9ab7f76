import { randomUUID } from 'node:crypto';
import type { TestProject } from 'vitest/node';
import { build } from '../../tools/setup.mjs';
import { suites } from '../../tools/suites.mjs';

/** Builds tserf, and fails with the remedy if the machine lacks a component that the suite needs. */
export default async function setup({ name }: TestProject): Promise<void> {
  const remedy = suites.find((suite) => suite.name === name)?.missing?.();
  if (remedy !== undefined) throw new Error(`the suite ${name} cannot run here: ${remedy}`);
  // The workers inherit it, and can tell what this run has built.
  process.env['TSERF_TEST_RUN'] ??= randomUUID();
  await build();
}
