import { vi } from 'vitest';

// By default, `vi.waitFor` times out after one second, which can be too short on a busy machine.
// This is a separate module so that it runs once per worker, not once per test file.
const { waitFor } = vi;
vi.waitFor = (check, options = {}) =>
  waitFor(check, typeof options === 'number' ? options : { timeout: 30_000, ...options });
