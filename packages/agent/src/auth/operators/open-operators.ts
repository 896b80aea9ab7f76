import { join, resolve } from 'node:path';
import type { Stats } from '@tserf/client';
import type { SerfMember } from '@tserf/core';
import { errorText } from '@tserf/core/internal';
import {
  Operators,
  type OperatorsReport,
  readTrustFiles,
  type SigningPolicy,
  trustSizeProblem,
} from '@tserf/signing';
import { createDir } from '../../system/create-dir.js';
import type { Log } from '../../system/log/log-record.js';
import { AgentStartError } from '../../system/start-error.js';
import { Syslog } from '../../system/syslog/syslog.js';
import { AuditLog } from './audit-log.js';
import { ReplayLog } from './replay-log.js';
import type { OperatorConfig } from './settings.js';

/** The parts of the agent that signature verification needs. */
interface OperatorsHost {
  readonly config: OperatorConfig & { readonly node: string; readonly cluster: string };
  readonly local: SerfMember;
  readonly log: Log;
  addService(service: { stop(): void | Promise<void>; stats(): Stats }): void;
}

export interface OpenedOperators {
  readonly operators: Operators;
  /** Returns the response to `operatorsQuery`. */
  report(): Promise<string>;
}

/**
 * Sets up verification of signed commands. Persistent state is stored in `dir`.
 *
 * @throws {AgentStartError} If the directory cannot be used.
 */
export async function openOperators(
  agent: OperatorsHost,
  dir: string,
  pluginRoles: () => readonly string[],
): Promise<OpenedOperators> {
  const { log, config } = agent;
  const used = await openReplayLog(dir);
  // Ignore a failure to open syslog: containers often have no syslog daemon, and the audit file
  // gets the same records.
  const syslog =
    config.auditsToSyslog === false
      ? undefined
      : await Syslog.open({ facility: 'AUTHPRIV', log }).catch(() => undefined);
  const path = config.auditLog ?? join(dir, 'audit.jsonl');
  const audit = new AuditLog({ path, node: config.node, log, syslog });
  const policy = () => policyOf(agent.config);
  agent.addService({
    stop: () => syslog?.close(),
    stats() {
      const { trustDomain, signatures } = policy();
      return agent.config.operators
        ? { signing: { trust_domain: trustDomain, signatures, audit_log: path } }
        : {};
    },
  });
  const operators = new Operators({ policy, self: () => agent.local, used, audit });
  return { operators, report: async () => JSON.stringify(await reportOf(policy(), pluginRoles())) };
}

async function openReplayLog(dir: string): Promise<ReplayLog> {
  try {
    createDir(dir, 0o700);
    return await ReplayLog.open(join(dir, '.replay-log'));
  } catch (cause) {
    const message = `Cannot record signed commands in data_dir: ${errorText(cause)}`;
    throw new AgentStartError('SETUP_FAILED', message, { cause });
  }
}

function policyOf(config: OperatorsHost['config']): SigningPolicy {
  const { operators = '', revokedKeys, trustDomain, cluster, signatures } = config;
  const files = { operators: resolve(operators), revokedKeys: revokedKeys && resolve(revokedKeys) };
  return { trustDomain: trustDomain || cluster || '', signatures, files };
}

function reportOf(policy: SigningPolicy, pluginRoles: readonly string[]): Promise<OperatorsReport> {
  return readTrustFiles(policy.files).then(
    (texts) => {
      const problem = trustSizeProblem(texts);
      return { ...policy, pluginRoles, ...(problem === undefined ? { texts } : { problem }) };
    },
    (error) => ({ ...policy, pluginRoles, problem: errorText(error) }),
  );
}
