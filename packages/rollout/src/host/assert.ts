/**
 * Throws if a precondition doesn't hold, which is a bug. The work on one resource then fails, and the
 * agent goes on.
 */
export function assertThat(condition: boolean, expectation: string): asserts condition {
  if (!condition) throw new Error(`assertion failed: ${expectation}`);
}
