import { expect, test } from 'vitest';
import { type HandlerFacts, HandlerWarnings } from '../../src/handlers/handler-warnings.js';

const dns = (plugin: HandlerFacts['plugin']) => [{ name: 'dns', plugin }];

test("a plugin's problem is a warning only if it lasts", () => {
  const warnings = new HandlerWarnings();
  const troubled = dns({ trouble: 'problem', problem: 'refused' });

  warnings.update(troubled, 0);
  warnings.update(dns(undefined), 10_000);

  expect(warnings.update(troubled, 20_000)).toEqual([]);
  expect(warnings.update(troubled, 35_000)).toMatchObject([
    { name: 'handler.dns', message: 'refused' },
  ]);
});

test('a failed setup is a warning at once, and stays one while it is retried', () => {
  const warnings = new HandlerWarnings();

  expect(warnings.update(dns({ trouble: 'setup failed', problem: 'in use' }), 0)).toHaveLength(1);
  expect(warnings.update(dns({ trouble: 'starting', problem: 'in use' }), 1)).toHaveLength(1);
});

test('the second failed run is a warning, which does not reveal the command line', () => {
  const after = (count: number) =>
    new HandlerWarnings().update(
      [{ name: 'dump -psecret', failedRuns: { count, reason: 'exit 1' } }],
      0,
    );

  expect(after(1)).toEqual([]);
  expect(after(2)).toHaveLength(1);
  expect(JSON.stringify(after(2))).not.toContain('secret');
});
