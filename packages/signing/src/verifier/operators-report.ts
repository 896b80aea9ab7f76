import { isTrustFiles, type TrustFiles } from '../trust/trust-files.js';
import { isOptionalString, isString, parseObject } from './json.js';
import type { SigningPolicy } from './operators.js';

/** Asks agents with the setting `operators` who may sign commands for them. They answer with an `OperatorsReport` as JSON. */
export const operatorsQuery = '_serf_tserf_operators';

/** The answer of a node to `operatorsQuery`. */
export interface OperatorsReport extends SigningPolicy {
  /** The contents of the files, or why they cannot be read. */
  readonly texts?: TrustFiles | undefined;
  readonly problem?: string | undefined;
}

/** Parses a member's answer. Undefined if it is not a report. */
export function parseOperatorsReport(json: string): OperatorsReport | undefined {
  const { cluster, signatures, files, texts, problem } = parseObject(json) ?? {};
  const isValid =
    isString(cluster) &&
    (signatures === 'require' || signatures === 'log') &&
    isTrustFiles(files) &&
    (texts === undefined || isTrustFiles(texts)) &&
    isOptionalString(problem);
  return isValid ? { cluster, signatures, files, texts, problem } : undefined;
}
