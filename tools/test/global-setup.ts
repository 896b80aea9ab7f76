import { randomUUID } from 'node:crypto';
import type { TestProject } from 'vitest/node';
import { build } from '../build/setup.mjs';
import { suites } from './suites.mjs';

/**
 * Builds tserf. Fails with installation instructions if the suite needs a component that is
 * missing.
 */
export default async function setup({ name }: TestProject): Promise<void> {
  const remedy = suites.find((suite) => suite.name === name)?.missing?.();
  if (remedy !== undefined) throw new Error(`the ${name} suite cannot run here: ${remedy}`);
  // Workers inherit this ID and use it to recognize artifacts built during this run.
  process.env['TSERF_TEST_RUN'] ??= randomUUID();
  await build();
}
