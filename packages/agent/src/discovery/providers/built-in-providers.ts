/** The providers that are part of tserf, by their short names. */
export const builtInProviders: readonly string[] = ['dns', 'aws', 'docker'];
