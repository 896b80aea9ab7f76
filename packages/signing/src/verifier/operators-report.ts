import { isTrustFiles, type TrustFiles } from '../trust/trust-files.js';
import { isOptionalString, isString, parseObject } from './json.js';
import type { SigningPolicy } from './operators.js';

/** Asks agents with the setting `operators` who may sign commands for them. They answer with an `OperatorsReport` as JSON. */
export const operatorsQuery = '_serf_tserf_operators';

/** The answer of a node to `operatorsQuery`. */
export interface OperatorsReport extends SigningPolicy {
  /** The roles that the node's plugins check; see `roleMistakes`. */
  readonly pluginRoles: readonly string[];
  /** The contents of the files, or why they cannot be read. */
  readonly texts?: TrustFiles | undefined;
  readonly problem?: string | undefined;
}

const roleLimit = 1_000;

const isRole = (value: unknown) => isString(value) && value.length <= 100;

/** Parses a member's answer. Undefined if it is not a report. */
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
