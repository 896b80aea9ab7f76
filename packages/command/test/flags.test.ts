import { homedir } from 'node:os';
import * as fc from 'fast-check';
import { describe, expect, expectTypeOf, test } from 'vitest';
import {
  bool,
  choice,
  commonFlags,
  duration,
  FlagError,
  type FlagTable,
  integer,
  list,
  parseFlags,
  patterns,
  text,
} from '../src/definition/flags.js';
import { formatHelp } from '../src/definition/help.js';
import { agentFlags } from '../src/rpc/rpc.js';

const table = {
  format: text('FORMAT', 'x', 'text'),
  name: text('NAME', 'x'),
  detailed: bool('x', false),
  replay: bool('x'),
  'relay-factor': integer('N', 'x', 0),
  timeout: duration('DURATION', 'x', 0),
  tag: list('K=V', 'x'),
  node: list('NAME', 'x'),
  to: patterns('K=V', 'x'),
} as const;

function failure(...args: string[]): string {
  try {
    parseFlags(table, args);
  } catch (error) {
    if (error instanceof FlagError) return error.message;
    throw error;
  }
  throw new Error(`${args.join(' ')} was accepted`);
}

describe('parseFlags accepts', () => {
  const forms: [
    args: string[],
    flag: 'format' | 'detailed' | 'relay-factor' | 'timeout',
    value: unknown,
  ][] = [
    [['-format=json'], 'format', 'json'],
    [['-format', 'json'], 'format', 'json'],
    [['--format=json'], 'format', 'json'],
    [['--format', 'json'], 'format', 'json'],
    [['-format='], 'format', ''],
    [['-format', ''], 'format', ''],
    [['-format', '-detailed'], 'format', '-detailed'],
    [['-format=a=b'], 'format', 'a=b'],
    [['-format=a', '-format=b'], 'format', 'b'],
    [['-detailed'], 'detailed', true],
    ...['1', 't', 'T', 'true', 'TRUE', 'True'].map((v): [string[], 'detailed', boolean] => [
      [`-detailed=${v}`],
      'detailed',
      true,
    ]),
    ...['0', 'f', 'F', 'false', 'FALSE', 'False'].map((v): [string[], 'detailed', boolean] => [
      [`--detailed=${v}`],
      'detailed',
      false,
    ]),
    [['-relay-factor', '-12'], 'relay-factor', -12],
    [['-timeout=1h30m'], 'timeout', 5_400e3],
    [['-timeout', '0'], 'timeout', 0],
  ];
  test.each(forms)('%j gives -%s the value %j', (args, flag, value) => {
    expect(parseFlags(table, args).values[flag]).toBe(value);
  });

  test('no flags, and uses the defaults or undefined', () => {
    expect(parseFlags(table, []).values).toEqual({
      format: 'text',
      name: undefined,
      detailed: false,
      replay: undefined,
      'relay-factor': 0,
      timeout: 0,
      tag: [],
      node: [],
      to: {},
    });
  });

  test('typed flags, and infers the value types from the declarations', () => {
    const { values } = parseFlags(table, []);

    expectTypeOf(values.format).toEqualTypeOf<string>();
    expectTypeOf(values.name).toEqualTypeOf<string | undefined>();
    expectTypeOf(values.detailed).toEqualTypeOf<boolean>();
    expectTypeOf(values.replay).toEqualTypeOf<boolean | undefined>();
    expectTypeOf(values.timeout).toEqualTypeOf<number>();
    expectTypeOf(values.tag).toEqualTypeOf<readonly string[]>();
  });

  test('repeated flags, and keeps all values in order, commas included', () => {
    const args = ['-tag', 'a=1', '-node=x,y', '-tag=b=2', '-node', 'z', '-to=a=1', '-to=b='];

    expect(parseFlags(table, args).values).toMatchObject({
      tag: ['a=1', 'b=2'],
      node: ['x,y', 'z'],
      to: { a: '1', b: '' },
    });
    expect(parseFlags(table, []).values.tag).toEqual([]);
  });

  test('a boolean flag without a value', () => {
    expect(parseFlags(table, ['-detailed', 'false', 'x'])).toMatchObject({
      values: { detailed: true },
      rest: ['false', 'x'],
    });
  });

  test('flags in any order, and keeps the order', () => {
    const { given } = parseFlags(table, ['-node=1', '-tag', '2', '--node', '3', '-detailed']);

    expect(given.map(({ name, value }) => `${name}:${value}`)).toEqual([
      'node:1',
      'tag:2',
      'node:3',
      'detailed:true',
    ]);
  });
});

describe('parseFlags rejects, with Go’s messages,', () => {
  test.each([
    [['-bogus'], 'flag provided but not defined: -bogus'],
    [['--bogus=3'], 'flag provided but not defined: -bogus'],
    [['-toString'], 'flag provided but not defined: -toString'],
    [['-__proto__=x'], 'flag provided but not defined: -__proto__'],
    [['-format'], 'flag needs an argument: -format'],
    [['---x'], 'bad flag syntax: ---x'],
    [['-=x'], 'bad flag syntax: -=x'],
    [['--=x'], 'bad flag syntax: --=x'],
    [['-detailed=maybe'], 'invalid boolean value "maybe" for -detailed: parse error'],
    [['-detailed='], 'invalid boolean value "" for -detailed: parse error'],
    [['-timeout=5'], 'invalid value "5" for flag -timeout: parse error (example: 10s)'],
    [
      ['-relay-factor=x"\n'],
      'invalid value "x\\"\\n" for flag -relay-factor: parse error (example: 3)',
    ],
    [
      ['-relay-factor=99999999999999999999'],
      'invalid value "99999999999999999999" for flag -relay-factor: value out of range',
    ],
    [['-timeout=x', '-bogus'], 'invalid value "x" for flag -timeout: parse error (example: 10s)'],
    [['-to=a=1', '-to=a=2'], '-to has two patterns for a (combine them: a=1|2)'],
    [['-bogus', '-timeout=x'], 'flag provided but not defined: -bogus'],
  ])('%j: %s', (args, message) => {
    expect(failure(...args)).toBe(message);
  });

  test('any other command line, and only ever throws a FlagError', async () => {
    const argument = fc.oneof(
      fc.string(),
      fc.constantFrom('-format', '-tag=', '--detailed', '-timeout', '-', '--', '-relay-factor=1'),
    );
    await fc.assert(
      fc.property(fc.array(argument), (args) => {
        try {
          expect(parseFlags(table, args).rest.length).toBeLessThanOrEqual(args.length);
        } catch (error) {
          expect(error).toBeInstanceOf(FlagError);
        }
      }),
    );
  });
});

test.each(['', '+-1', '0x1', '09', '1_0', '1.0', '1e3', ' 1', '99999999999999999999'])(
  '%j is not an integer',
  (text) => {
    expect(failure(`-relay-factor=${text}`)).toMatch(/parse error|out of range/);
  },
);

test('flags may appear before, between and after arguments, up to "--"', () => {
  const args = ['shop', '-detailed', '1.2.3', '-format=json', '-', '--', '-name'];

  expect(parseFlags(table, args)).toMatchObject({
    values: { detailed: true, format: 'json' },
    rest: ['shop', '1.2.3', '-', '-name'],
  });
});

test('a payload may look like a flag, unless it is one of the command’s own', () => {
  const read = (...args: string[]) => parseFlags(table, args, { hasPayload: true }).rest;

  expect(read('deploy', '-5', '-detailed')).toEqual(['deploy', '-5']);
  expect(read('deploy', '--', '-format=json')).toEqual(['deploy', '-format=json']);
  expect(read('--', 'deploy', '-format=json')).toEqual(['deploy', '-format=json']);
  expect(() => read('deploy', '-format=json')).toThrow(/^-format is an option, not a payload/);
});

test('all flags after the name of another executable belong to that executable', () => {
  const read = (...args: string[]) => parseFlags(table, args, { startsProgram: true });

  expect(read('web', '-detailed', 'ls', '-name', '--')).toMatchObject({
    values: { detailed: true },
    rest: ['web', 'ls', '-name', '--'],
  });
  expect(read('web', '--', '-name').rest).toEqual(['web', '-name']);
});

test('the error for a pattern without a key shows how to select a node', () => {
  expect(failure('-to', 'web-1')).toBe(
    'invalid value "web-1" for flag -to: expected KEY=PATTERN, such as role=web or name=web-1',
  );
});

test('the help lists the values of a choice, unless its description already does', () => {
  const flags = {
    state: choice('STATE', 'The position.', ['on', 'off'], 'off'),
    format: choice('FORMAT', '"text" or "json".', ['text', 'json']),
  };

  const help = formatHelp({ usage: 'x', description: 'x' }, flags);

  expect(help).toContain('The position. One of: on, off. Default: off.\n');
  expect(help).toMatch(/"text" or "json"\.$/);
});

describe('the help', () => {
  const outline = (flags: FlagTable) =>
    formatHelp({ usage: 'x', description: 'x' }, flags)
      .match(/^\S.*:$|(?<=^ {2})-[\w-]+/gm)
      ?.join(' ');

  test("lists common flags after the command's own", () => {
    const flags = { ...commonFlags({ zone: text('NAME', 'x') }), force: bool('x'), ...agentFlags };

    expect(outline(flags)).toBe(
      'Options: -force Common options: -zone -format -rpc-addr -rpc-auth -rpc-timeout',
    );
  });

  test('has no empty section, and does not take a flag for a common one by its name', () => {
    expect(outline({ format: agentFlags.format })).toBe('Common options: -format');
    expect(outline({ format: text('FORMAT', 'x') })).toBe('Options: -format');
  });
});

test('a leading ~ is expanded in paths, and nowhere else', () => {
  const table = { dir: text('DIR', ''), file: list('FILE', ''), name: text('NAME', '') };
  const args = ['-dir=~', '-file=~/a', '-file=~bob/a', '-file=./~/a', '-name=~/a'];

  const { values, given } = parseFlags(table, args);

  expect(values).toEqual({
    dir: homedir(),
    file: [`${homedir()}/a`, '~bob/a', './~/a'],
    name: '~/a',
  });
  expect(given[0]?.value).toBe(homedir());
});
