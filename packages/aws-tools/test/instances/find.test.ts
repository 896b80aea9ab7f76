import { expect, test } from 'vitest';
import { findInstances, listInstances } from '../../src/instances/find.js';
import { fakeAws } from '../fake-aws.js';

const instance = (InstanceId: string, name: string, state = 'running') => ({
  InstanceId,
  State: { Name: state },
  Tags: [{ Key: 'Name', Value: name }],
});

test('all pages are read', async () => {
  const pages = new Map([
    [undefined, { Reservations: [{ Instances: [instance('i-3', 'lab-003')] }], NextToken: '2' }],
    ['2', { Reservations: [{ Instances: [instance('i-2', 'lab-002')] }], NextToken: '3' }],
    ['3', { Reservations: [{ Instances: [instance('i-1', 'lab-001')] }] }],
  ]);
  const aws = fakeAws({
    DescribeInstances: ({ NextToken }) => pages.get(NextToken as string | undefined) ?? {},
  });

  const found = await listInstances(aws);

  expect(found.map(({ name }) => name)).toEqual(['lab-001', 'lab-002', 'lab-003']);
});

test('an ambiguous name is rejected, and the error lists the matching IDs', async () => {
  const Instances = [instance('i-1', 'web'), instance('i-2', 'web'), instance('i-3', 'web-old')];
  const aws = fakeAws({ DescribeInstances: () => ({ Reservations: [{ Instances }] }) });

  await expect(findInstances(aws, { instances: ['web'] })).rejects.toMatchObject({
    code: 'CONFLICT',
    remedy: 'choose one by its ID: i-1, i-2',
  });
});

test('a live instance takes precedence over a terminated one with the same name', async () => {
  const Instances = [instance('i-1', 'web', 'terminated'), instance('i-2', 'web')];
  const aws = fakeAws({ DescribeInstances: () => ({ Reservations: [{ Instances }] }) });

  const found = await findInstances(aws, { instances: ['web'] });

  expect(found.map(({ id }) => id)).toEqual(['i-2']);
});

test('finds the most recent instance with a name after it has terminated', async () => {
  const ended = (id: string, day: number) => ({
    ...instance(id, 'web', 'terminated'),
    LaunchTime: new Date(2026, 0, day),
  });
  const Instances = [ended('i-1', 2), ended('i-2', 1)];
  const aws = fakeAws({ DescribeInstances: () => ({ Reservations: [{ Instances }] }) });

  const found = await findInstances(aws, { instances: ['web'] });

  expect(found.map(({ id }) => id)).toEqual(['i-1']);
});
