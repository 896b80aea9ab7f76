import type { AppContext } from '../../src/deploy/app/app.js';

/** Creates a context for the app `shop`. Changes to `secrets` take effect immediately. */
export function appContext(
  stateDir: string,
  given: Partial<Pick<AppContext, 'log'>> & { readonly secrets?: Record<string, string> } = {},
): AppContext {
  const { log = { debug() {}, info() {}, warn() {}, error() {} }, secrets = {} } = given;
  return {
    name: 'shop',
    stateDir,
    log,
    secrets: {
      missing: async () => undefined,
      values: async () => secrets,
      wasMissed: async () => false,
      markApplied: async () => {},
    },
  };
}
