// @module-tag ci
import { execFileSync } from 'node:child_process';
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { z } from 'zod';
import { type CheckFilesOptions, checkConfigFiles } from '../../../src/main/config/check-files.js';
import { configJsonSchema } from '../../../src/main/config/json-schema.js';
import { resolveConfig } from '../../../src/main/config/resolve-config.js';
import { showConfig } from '../../../src/main/config/show-config.js';
import { parseOptionsFile } from '../../../src/plugins/options-file.js';

// Plugins are loaded in threads, which take a while to start from source on a busy machine.
vi.setConfig({ testTimeout: 240_000 });

const key = 'pUqJrVyVRj5jsiYEkM/tFQ==';
const hasUsers = process.getuid !== undefined;

let dir: string;
beforeEach(async () => {
  vi.stubEnv('TSERF_TRUSTED_NETWORK', 'true');
  dir = await mkdtemp(join(tmpdir(), 'tserf-references-'));
  runAs(1_000);
});
afterEach(async () => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
  await rm(dir, { recursive: true });
});

function runAs(uid: number): void {
  if (hasUsers) vi.spyOn(process as Required<typeof process>, 'getuid').mockReturnValue(uid);
}

async function write(name: string, text: string | Buffer): Promise<string> {
  await writeFile(join(dir, name), text);
  return join(dir, name);
}

const withoutDir = (text: string) => text.replaceAll(join(dir, '/'), '');

async function start(text: string, notices: string[] = []) {
  const configPaths = [await write('a.yaml', text)];
  return resolveConfig({ configPaths }, (line) => notices.push(withoutDir(line)));
}

const errorOf = (text: string) =>
  start(text).then(
    () => 'no error',
    (error: Error) => withoutDir(error.message),
  );

async function check(text: string, options?: CheckFilesOptions) {
  const [report] = await checkConfigFiles([await write('a.yaml', text)], options);
  const { problems = [], warnings = [], notes = [] } = report ?? {};
  return {
    problems: problems.map(withoutDir),
    warnings: warnings.map(withoutDir),
    notes: notes.map(withoutDir),
  };
}

async function show(text: string) {
  const configPaths = [await write('a.yaml', text)];
  const notices: string[] = [];
  const notice = (line: string) => notices.push(withoutDir(line));
  const shown = await showConfig({ configPaths }, { format: 'yaml', showsSecrets: false, notice });
  return { shown: withoutDir(shown), notices };
}

/** Has the options `url`, `port` and `pair`, and quotes the values that it rejects. */
async function writePlugin(): Promise<void> {
  await write(
    'plugin.mjs',
    `import * as z from ${JSON.stringify(import.meta.resolve('zod'))};
    const url = z.string().refine((text) => text.startsWith('https:'), {
      error: ({ input }) => 'cannot use ' + JSON.stringify(input),
    });
    const pair = z.array(z.string()).refine(([a, b]) => a === b, 'must be equal');
    export default {
      name: 'plugin',
      options: z.strictObject({ url, port: z.number(), pair }).partial(),
      onUser() {},
    };`,
  );
}

describe('an agent', () => {
  test('takes settings, list items, tags and plugin options from variables and files', async () => {
    vi.stubEnv('NAME', '007');
    vi.stubEnv('INTERVAL', '5s');
    await write('key', `${key}\n`);
    await write('url', 'https://example.com/hook\r\n');
    await write('lines', 'one\ntwo\n\n');
    await writePlugin();

    const config = await start(
      [
        'node_name: ${env:NAME}',
        `encrypt_key: \${file:${join(dir, 'key')}}`,
        'retry_interval: ${env:INTERVAL}',
        'retry_join: [seed, "${env:NAME}"]',
        'tags: { lines: "${file:lines}" }',
        'handlers: [{ use: ./plugin.mjs, with: { url: "${file:./url}" } }]',
      ].join('\n'),
    );

    expect(config).toMatchObject({
      node: '007',
      encryptionKey: key,
      retryIntervalMs: 5_000,
      retryJoin: ['seed', '007'],
      tags: { lines: 'one\ntwo\n' },
      handlers: [{ runs: { with: { url: 'https://example.com/hook' } } }],
    });
  });

  test('resolves nothing inside a longer value or in a resolved one', async () => {
    vi.stubEnv('OUTER', '${env:INNER}');
    vi.stubEnv('INNER', 'inner');
    const notices: string[] = [];

    const config = await start(
      'tags:\n  a: ${env:OUTER}\n  b: x-${env:INNER}\nevent_handlers: ["${HOME}/run ${A} $B"]',
      notices,
    );

    expect(config.tags).toEqual({ a: '${env:INNER}', b: 'x-${env:INNER}' });
    expect(config.eventHandlers).toEqual(['${HOME}/run ${A} $B']);
    expect(notices).toEqual([
      'Warning: in a.yaml:3:6, ${env:INNER} is part of a longer value, so it stays as it is (to use a reference, make it the whole value)',
    ]);
  });

  test('reports every source that is missing, empty or not text, with its position', async () => {
    vi.stubEnv('EMPTY', '');
    await write('empty', '\n');
    await write('random', Buffer.from([0x61, 0xff, 0xfe]));
    const tags = [
      'env:UNSET',
      'env:EMPTY',
      'env:constructor',
      'file:no',
      'file:empty',
      'file:random',
    ];

    const error = await errorOf(`tags:\n${tags.map((tag, n) => `  t${n}: \${${tag}}`).join('\n')}`);

    expect(error.split(/\n */)).toEqual([
      'a.yaml:2:7: ${env:UNSET} cannot be resolved: the variable is not set',
      'a.yaml:3:7: ${env:EMPTY} cannot be resolved: the variable is empty',
      'a.yaml:4:7: ${env:constructor} cannot be resolved: the variable is not set',
      'a.yaml:5:7: ${file:no} cannot be resolved: cannot read no: no such file or directory',
      'a.yaml:6:7: ${file:empty} cannot be resolved: the file is empty',
      'a.yaml:7:7: ${file:random} cannot be resolved: cannot read random: line 1 is not UTF-8 (save the file as UTF-8)',
    ]);
  });

  test.each([
    [
      'rpc_auth: ${TOKEN}',
      '1:11: ${TOKEN} is not a reference: write ${env:TOKEN}, or in a command, $TOKEN',
    ],
    ['retry_interval: ${T}', "'a.yaml': a.yaml:1:17: ${T} is not a reference"],
    ['handlers: [{ use: ./a.js, with: { a: ["${A}"] } }]', '${A} is not a reference'],
    ['rpc_auth: ${env:TOKEN:-hunter2}', 'this value is not a valid reference'],
    ['rpc_auth: ${file:${env:PATH}}', 'this value is not a valid reference'],
    ['rpc_auth: ${vault:token}', 'this value is not a valid reference'],
    ['rpc_auth: $TOKEN', "'rpc_auth' looks like a variable, but isn't expanded"],
    ['rpc_auth: $token', "'rpc_auth' looks like a variable, but isn't expanded"],
    ['rpc_auth: $(cat /run/token)', "'rpc_auth' looks like a variable, but isn't expanded"],
    ['rpc_auth: |\n  ${file:token}\n', "'rpc_auth' looks like a variable, but isn't expanded"],
    ['rpc_auth: $(TOKEN)', "'rpc_auth' looks like a variable, but isn't expanded"],
    ['rpc_auth: ${env:A}${env:B}', "'rpc_auth' looks like a variable, but isn't expanded"],
    ['rpc_auth: $${TOKEN}', "'rpc_auth' looks like a variable, but isn't expanded"],
    ['rpc_auth: a-${T:-hunter2}', "'rpc_auth' looks like a variable, but isn't expanded"],
    ['rpc_auth: (hidden, see -show-secrets)', "'rpc_auth' was redacted"],
    ['node_name: ${file:/run/name', '1:12: this reference has no closing brace'],
    ['tags:\n  ${env:A}: b', '2:3: ${env:A} is a key, but only a value can be a reference'],
    ['start_join: [a, ${env:A}]', '1:17: inside [ ] or { }, put a reference in quotes'],
    ['tags: { a: ${file:/a} }', '1:12: inside [ ] or { }, put a reference in quotes'],
  ])('refuses %j', async (text, message) => {
    const error = await errorOf(text);

    expect(error).toContain(message);
    expect(error).not.toContain('hunter2');
  });

  test.runIf(hasUsers)('does not wait for a pipe', async () => {
    execFileSync('mkfifo', [join(dir, 'pipe')]);

    expect(await errorOf('rpc_auth: ${file:pipe}')).toContain('pipe is not a regular file');
  });

  test('refuses a token that a client would read differently from the same file', async () => {
    await write('token', 'hunter2\n\n');

    expect(await errorOf('rpc_auth: ${file:token}')).toMatch(
      /1:11: 'rpc_auth' starts or ends with white space \(from \$\{file:token\}\)$/,
    );
  });

  test('warns about variables that nothing expands, except in scripts and templates', async () => {
    await write('plugin.mjs', `export default { name: 'plugin', onUser() {} };`);

    const { warnings } = await check(
      `node_name: web-\${NAME}
handlers:
  - { script: "echo \${A}", on: user }
  - use: ./plugin.mjs
    with:
      token-service: { run: "a \${B}" }
      headers: { Authorization: "Bearer \${TOKEN}" }
      password: $PASSWORD
bind: 127.0.0.1`,
      { isForOtherHost: true },
    );

    const places = warnings.map((text) => /in (\S+), what looks like a variable/.exec(text)?.[1]);
    expect(places).toEqual(['a.yaml:1:12', 'a.yaml:7:33', 'a.yaml:8:17']);
  });

  test('warns if a path is to be read from a file, which is rarely meant', async () => {
    const { warnings } = await check('keyring_file: ${file:keys}', { isForOtherHost: true });

    expect(warnings).toEqual([expect.stringContaining("1:15, 'keyring_file' is a path")]);
  });

  test('names a script after its references instead of their values', async () => {
    vi.stubEnv('TOKEN', 'hunter2');

    const { handlers } = await start('handlers: [{ script: [echo, "${env:TOKEN}"], on: user }]');

    expect(handlers).toMatchObject([{ name: 'echo ${env:TOKEN}', runs: ['echo', 'hunter2'] }]);
  });

  test('refuses a variable in the flag for a token', async () => {
    await expect(resolveConfig({ 'rpc-auth': '${TOKEN}' }, () => {})).rejects.toThrow(
      '-rpc-auth looks like a variable that nothing has expanded',
    );
  });

  test('refuses a reference in a flag', async () => {
    await expect(resolveConfig({ tag: ['zone=${env:ZONE}'] }, () => {})).rejects.toThrow(
      '-tag cannot take ${env:ZONE} (references work only in configuration files)',
    );
  });

  test('does not read a referenced file in its directory as configuration', async () => {
    await write('credentials.json', '{ "user": "ada" }');
    await write('a.yaml', 'tags: { a: "${file:credentials.json}" }');

    const { tags } = await resolveConfig({ configPaths: [dir] }, () => {});

    expect(tags).toEqual({ a: '{ "user": "ada" }' });
  });

  test.runIf(hasUsers)('that is root refuses a file that anybody can modify', async () => {
    await chmod(await write('script', 'true'), 0o666);
    runAs(0);

    expect(await errorOf('event_handlers: ["${file:script}"]')).toContain(
      '${file:script} cannot be resolved: tserf is running as root, but every user can modify script',
    );
  });
});

describe('an error names the reference instead of its value', () => {
  const secrets = ['12hunter2', 'x9', 'ada:hunter2@db:x9', 'first\nhunter2 ', 'provider=hunter2'];

  test.each([
    'profile: $',
    'log_level: $',
    'retry_interval: $',
    'protocol: $',
    'encrypt_key: $',
    'interface: $',
    'operators: $\ntrust_domain: a',
    'tokens: [{ name: a, sha256: $, permissions: [$] }]',
    'handlers: [{ script: a, on: $ }]',
    'handlers: [{ script: a, cron: $ }]',
    'handlers: [{ use: $ }]',
    'handlers: [{ use: ./plugin.mjs, with: { url: $ } }]',
  ])('in %j', async (template) => {
    await writePlugin();
    for (const secret of secrets) {
      vi.stubEnv('SECRET', secret);

      const error = await errorOf(template.replaceAll('$', '"${env:SECRET}"'));

      expect(error).toContain('${env:SECRET}');
      expect(error).toContain('a.yaml:1:');
      expect(error).not.toMatch(/hunter|x9/i);
    }
  });

  test('also if it quotes only a part of the value', async () => {
    vi.stubEnv('SECRET', 'hunter2.example.com:99999');

    const { problems } = await check('rpc_addr: ${env:SECRET}\nstart_join: ["${env:SECRET}"]');

    expect(problems).toHaveLength(2);
    for (const problem of problems) expect(problem).toContain('${env:SECRET}');
    expect(problems.join()).not.toMatch(/hunter|99999/);
  });

  test('also if that part is taken for a port', async () => {
    vi.stubEnv('VALUE', 'admin:correcthorse');

    expect(await errorOf('bind: ${env:VALUE}')).toContain('tcp/${env:VALUE}');
  });

  test('and still gives the reason', async () => {
    await write('key', 'MTYyNA==');

    expect(await errorOf('encrypt_key: ${file:key}')).toMatch(
      /^key size must be 16, 24 or 32 bytes, got 4 .* \(from \$\{file:key\}\) in a.yaml:1:1$/,
    );
  });

  test('but a short value leaves the errors of other settings alone', async () => {
    vi.stubEnv('ROLE', 'lan');

    expect(await errorOf('tags: { role: "${env:ROLE}" }\nprofile: x')).toContain('(choose lan,');
  });
});

describe('a check', () => {
  /** Lists a file for each string that a configuration can have, with a reference in its place. */
  function filesWithReference(schema: z.core.JSONSchema._JSONSchema | undefined): unknown[] {
    if (typeof schema !== 'object') return [];
    const { type, properties = {}, items, additionalProperties, anyOf = [] } = schema;
    if ([type].flat().includes('string')) return ['${env:UNSET}'];
    if (type === undefined) return anyOf.flatMap(filesWithReference);
    return [
      ...Object.entries({ ...properties, any: additionalProperties }).flatMap(([key, inner]) =>
        filesWithReference(inner).map((value) => ({ [key]: value })),
      ),
      ...[items].flat().flatMap((item) => filesWithReference(item).map((value) => [value])),
    ];
  }

  /** Adds what the setting needs in any case. */
  function completed(file: Record<string, Record<string, unknown>[] | undefined>): object {
    const [token] = file['tokens'] ?? [];
    const [handler] = file['handlers'] ?? [];
    if (token)
      return { tokens: [{ name: 'a', sha256: 'a'.repeat(64), permissions: ['read'], ...token }] };
    if (handler?.['use']) return file;
    if (handler?.['timezone']) return { handlers: [{ script: 'a', cron: '@daily', ...handler }] };
    if (handler) return { handlers: [{ script: 'a', on: 'user', ...handler }] };
    const needsOperators = ['operators', 'revoked_keys', 'trust_domain', 'audit_log'];
    return {
      ...(needsOperators.some((key) => key in file) && {
        operators: join(dir, 'operators'),
        trust_domain: 'a',
      }),
      ...('mdns' in file && { discover: 'a' }),
      ...file,
    };
  }

  test('accepts an unresolved reference in place of any string, and so do show and the schema', async () => {
    const operator =
      'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl';
    await write('operators', `ada ${operator}\n`);
    const schema = configJsonSchema() as z.core.JSONSchema.JSONSchema;
    const editor = z.fromJSONSchema(schema);
    const files = filesWithReference(schema).map((file) => completed(file as never));
    expect(files.length).toBeGreaterThan(60);

    for (const file of files) {
      const text = JSON.stringify(file);
      const note = expect.stringMatching(
        /a.yaml:1:\d+: \$\{env:UNSET\} was not \w+: the variable is not set$/,
      );
      expect.soft(await check(text), text).toMatchObject({ problems: [], notes: [note] });
      expect.soft(editor.safeParse(file).error?.issues, text).toBeUndefined();
      const { shown, notices } = await show(text);
      expect
        .soft(
          notices.filter((line) => !/warning:/i.test(line)),
          text,
        )
        .toEqual([note]);
      // These have no line of their own.
      if (!/ec2|\$schema|"interface|role/.test(text))
        expect.soft(shown, text).toContain('${env:UNSET}');
    }
  });

  test('validates the references that it can resolve', async () => {
    vi.stubEnv('PROFILE', 'x');
    await write('level', 'y');

    const { problems, notes } = await check('profile: ${env:PROFILE}\nlog_level: ${file:level}');

    expect(problems).toEqual([
      expect.stringContaining('a.yaml:1:1: Unknown profile: ${env:PROFILE}'),
      expect.stringContaining('a.yaml:2:1: Invalid log level: ${file:level}'),
    ]);
    expect(notes).toEqual([]);
  });

  test('still finds the errors that no value would fix', async () => {
    await writePlugin();
    const options = '{ url: "${env:A}", port: "${env:B}", ulr: "${env:C}" }';

    const { problems } = await check(
      `protocol: \${env:P}\nprofile: x\nhandlers: [{ use: ./plugin.mjs, timeout: "\${env:T}", with: ${options} }]`,
    );

    expect(problems).toEqual([
      "a.yaml:1:11: 'protocol' must be a number, got a string (from ${env:P})",
      expect.stringContaining('Unknown profile: x'),
      expect.stringContaining("'handlers[0].with.ulr': unknown key"),
      expect.stringContaining("with.port' must be a number, got a string (from ${env:B})"),
    ]);
  });

  test('only warns if a plugin rejects a group of options that is not fully known', async () => {
    await writePlugin();

    const report = await check(
      'handlers: [{ use: ./plugin.mjs, with: { pair: [a, "${env:A}"] } }]',
    );

    expect(report.problems).toEqual([]);
    expect(report.warnings).toEqual([
      expect.stringContaining('must be equal; the cause may be an unresolved reference'),
    ]);
  });

  test.runIf(hasUsers)('reads no file as root, and neither does show', async () => {
    await write('shadow', 'hunter2');
    runAs(0);
    const text = 'tags: { a: "${file:shadow}" }\nprofile: ${file:shadow}';

    const { problems, notes } = await check(text);

    expect(problems).toEqual([]);
    expect(notes[0]).toBe(
      'a.yaml:1:12: ${file:shadow} was not checked: files are not read as root',
    );
    expect((await show(text)).shown).not.toContain('hunter2');
  });

  test('for another machine resolves nothing', async () => {
    vi.stubEnv('LEVEL', 'x');
    await write('profile', 'x');

    const report = await check('profile: ${file:profile}\nlog_level: ${env:LEVEL}', {
      isForOtherHost: true,
    });

    expect(report.problems).toEqual([]);
    expect(report.notes).toHaveLength(2);
  });

  test.runIf(hasUsers)('does not call a reference an exposed secret', async () => {
    vi.stubEnv('TOKEN', 'hunter2');
    await chmod(dir, 0o755);

    expect((await check('rpc_auth: ${env:TOKEN}')).warnings).toEqual([]);
  });
});

test('show names the source of a value, and hides it if it would hide the literal', async () => {
  vi.stubEnv('NAME', 'web-1');
  vi.stubEnv('TOKEN', 'hunter2');

  const { shown } = await show('node_name: ${env:NAME}\nrpc_auth: ${env:TOKEN}');

  expect(shown).toContain('node_name: web-1 # ${env:NAME} in a.yaml:1:1\n');
  expect(shown).not.toContain('hunter2');
});

test("a plugin's own file, such as an app's, cannot refer to the agent's files", async () => {
  const text = `env:\n  KEY: \${file:${await write('key', key)}}`;

  await expect(parseOptionsFile('tserf.yaml', text, z.unknown())).rejects.toThrow(
    /^tserf.yaml:2:8: .*: only an agent's configuration can have references$/,
  );
});
