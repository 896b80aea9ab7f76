import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { auditSubject, newTickets, Operators, type OperatorsHost } from '@tserf/signing';
import { expect, test } from 'vitest';
import { TestKey } from '../../../../signing/test/keys.js';
import { auditResponder } from '../../../src/auth/operators/audit-page.js';
import { temporaryDir } from '../../http/served-agent.js';

test('the audit log is sent only for a fresh order, with the ticket for this node', async () => {
  const dir = temporaryDir();
  const ada = TestKey.make(dir, 'ada');
  const path = join(dir, 'audit');
  const files = { operators: join(dir, 'operators') };
  writeFileSync(path, 'log');
  writeFileSync(files.operators, `ada namespaces="audit@tserf" ${ada.line}`);
  const policy = () => ({ cluster: 'test', signatures: 'log', files });
  const respond = auditResponder(path, 'web-1', new Operators({ policy } as OperatorsHost));
  const { ticketKey, ticketFor } = newTickets();
  const sign = (atMs: number) => ada.order({ ...auditSubject, ticketKey, atMs }, 'audit@tserf');
  const read = (command: string, node: string) =>
    respond({ text: JSON.stringify({ offset: 0, command, ticket: ticketFor(node) }) });

  expect(await read('', 'web-1')).toBe('{"bytes":"","problem":"the command is not signed"}');
  expect(await read(sign(Date.now()), 'evil')).toContain('has not sent the command to this node');
  expect(await read(sign(Date.now() - 600_000), 'web-1')).toContain('expired');
  expect(await read(sign(Date.now()), 'web-1')).toContain(btoa('log'));
});
