import { isTrustFiles, type TrustFiles } from '../trust/trust-files.js';
import { isOptionalString, isString, parseObject } from './json.js';
import type { SigningPolicy } from './operators.js';

/**
 * The name of the query that asks agents with the `operators` setting who may sign commands for
 * them. They respond with an {@link OperatorsReport} as JSON.
 */
export const operatorsQuery = '_serf_tserf_operators';

/** The response of an agent that has no `operators` setting. */
export const noOperatorsResponse = 'null';

/** A node's response to {@link operatorsQuery}. */
export interface OperatorsReport extends SigningPolicy {
  /** The roles that the node's plugins check; see `roleProblems`. */
  readonly pluginRoles: readonly string[];
  /**
   * The contents of the trust files. If they cannot be read, `problem` gives the reason instead.
   */
  readonly texts?: TrustFiles | undefined;
  readonly problem?: string | undefined;
}

const roleLimit = 1_000;

const isRole = (value: unknown) => isString(value) && value.length <= 100;

/** Parses a member's response to {@link operatorsQuery}. Returns undefined if it is malformed. */
export function parseOperatorsReport(json: string): OperatorsReport | undefined {
  const { trustDomain, signatures, files, pluginRoles, texts, problem } = parseObject(json) ?? {};
  const isValid =
    isString(trustDomain) &&
    (signatures === 'require' || signatures === 'log') &&
    isTrustFiles(files) &&
    Array.isArray(pluginRoles) &&
    pluginRoles.length <= roleLimit &&
    pluginRoles.every(isRole) &&
    (texts === undefined || isTrustFiles(texts)) &&
    isOptionalString(problem);
  return isValid ? { trustDomain, signatures, files, pluginRoles, texts, problem } : undefined;
}
