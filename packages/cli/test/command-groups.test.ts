import { expect, test } from 'vitest';
import { listCommands } from '../src/index.js';
import { groupCommands } from '../src/main/command-groups.js';

const entry = (name: string, group?: string) => ({
  name,
  group,
  summary: '',
  load: () => Promise.reject(new Error('not loaded')),
});

test('a package can join a built-in group, introduce its own, or name none', () => {
  const groups = groupCommands([
    entry('plain'),
    entry('backup', 'Backups'),
    entry('roster', 'Manage members'),
    entry('members'),
  ]);

  expect(
    groups.map(({ heading, commands }) => [heading, commands.map(({ name }) => name)]),
  ).toEqual([
    ['Manage members', ['roster', 'members']],
    ['Backups', ['backup']],
    ['Other commands', ['plain']],
  ]);
});

test('every built-in command has a group, and the clone has no other commands', () => {
  const other = groupCommands(listCommands()).find(({ heading }) => heading === 'Other commands');

  expect(other).toBeUndefined();
});
