import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { cpuRatio } from '../../../core/test/cpu-time.js';
import {
  combinationProblem,
  definitionDiff,
  definitionLimitBytes,
  parseDefinition,
  resolveOptions,
} from '../../src/deploy/app/definition.js';
import { optionsSchema } from '../../src/deploy/app/options.js';
import { mainServiceOf, separatedData, serviceOwnersOf } from '../../src/deploy/app/processes.js';
import { definitionFromProcfile } from '../../src/deploy/commands/procfile.js';

const parse = (text: string) => parseDefinition(Buffer.from(text));
const entryOf = (shop: object) => optionsSchema.parse({ apps: { shop } }).apps['shop'] ?? {};

/** Fills a file with items of this size. */
function manyOf(bytes: number, itemOf: (key: string) => string): string {
  const length = definitionLimitBytes / bytes;
  return Array.from({ length }, (_, index) => itemOf(index.toString(36))).join();
}

const shop = {
  run: { web: './web', worker: './worker' },
  health: '/up',
  healthy_for: '1s',
  env: { CURRENCY: 'EUR', LANG: 'de' },
  shared: ['media'],
};

test('the service of every process but `web` is owned by its app', () => {
  const health = { timeoutMs: 0, healthyForMs: 0, async check() {}, output: async () => '' };
  const apps = new Map([
    ['shop', { service: 'shop', companions: new Map([['shop.mailer', health]]) }],
    ['blog', { service: 'blog.worker' }],
    ['blog.example.com', { service: 'blog.example.com' }],
  ]);

  expect(Object.fromEntries(serviceOwnersOf(apps))).toEqual({
    'shop.mailer': 'shop',
    'blog.worker': 'blog',
  });
});

describe('a file', () => {
  test.for([
    ['run: ./shop\nmigarte: ./migrate', "2:1: 'migarte': unknown key, did you mean 'migrate'?"],
    ['run: [a, b]', "1:1: 'run' must be a command, or commands by name"],
    ['run:\n  Web_1: ./shop', "2:3: 'run.Web_1' must be up to 20 lowercase letters"],
    ['run: a\nrun: b', '2:1: '],
    [
      'env: { PATH: "/opt/node24/bin:$PATH" }',
      "1:8: 'env.PATH' must not contain $PATH, which is not expanded: write out the directories, such as /usr/local/sbin:",
    ],
    ['env: { DB: $HOME/db }', "1:8: 'env.DB' must not contain $HOME, which is not expanded"],
    [`env: { A: a, B: "\${A}" }`, "1:14: 'env.B' must not contain $A, which is not expanded"],
    [
      'env: { URLS: "http://*:$PORT" }',
      "1:8: 'env.URLS' must not contain $PORT, which is not expanded: export URLS in the command",
    ],
    ['- run', '1:1: the file must be an object'],
    ['jobs:\n  nightly: { cron: "0 3 * * *" }', "2:3: 'jobs.nightly.run' is missing"],
    ['shared: [media, ../up]', "1:17: 'shared.1' must be the path of a directory"],
    ['shared: [var]\nwritable: [var/cache]', "2:12: 'writable.0' is already covered by var"],
  ])('%j is refused at %s', async ([text = '', problem]) => {
    await expect(parse(text)).rejects.toThrow(`tserf.yaml:${problem}`);
  });

  test.for([
    'dir: /etc/tserf',
    'image: evil',
    'before: id',
    'after: id',
    'log: id',
    'links: [/etc]',
    'docker_options: --privileged',
    'port: 22',
    'keep: 999',
    'processes: [web]',
    'env: { PORT: 22 }',
    'health: http://127.0.0.1:7373/',
    'health: tcp://10.0.0.1:22',
    'health: http://app.invalid@evil/',
    'health: { http: /up, ca: /etc/tserf/key }',
    'health: { http: /up, every: 1ms }',
    'stop_timeout: 24h',
    'drain: 11m',
    'command_timeout: 61m',
    'health_timeout: 61m',
    'healthy_for: 61m',
    'health: { http: /up, timeout: 2m }',
    'jobs: { stay: { cron: "@daily", run: x, timeout: 25h } }',
  ])('cannot reach beyond its app with %j', async (text) => {
    await expect(parse(text)).rejects.toThrow(
      /^tserf\.yaml:1:\d+: '[\w.]+' (is not allowed|is set by|must be)/,
    );
  });

  test.for([
    ['blank lines', 4, `run: a${'\n'.repeat(definitionLimitBytes - 20)} b`],
    ['exclamation marks', 4, `a: "${'!'.repeat(definitionLimitBytes - 20)} b"\nc: !x y`],
    ['invalid jobs', 25, `jobs: {${manyOf(13, (key) => `j${key}: {x: 1}`)}}`],
    ['keys', 25, `{${manyOf(5, (key) => `k${key}`)}}`],
  ] as const)('that is full of %s does not stall the agent', async ([, maxRatio, text]) => {
    const plainList = `a: [${manyOf(5, (key) => `k${key}`)}]`;

    const ratio = await cpuRatio(
      () => Promise.allSettled([parse(text)]),
      () => Promise.allSettled([parse(plainList)]),
    );

    expect(ratio).toBeLessThan(maxRatio);
  });

  test.for(['//evil/', '/@evil', '/\\evil'])("the path %s stays on the app's port", (health) => {
    const options = resolveOptions({}, { run: './shop', health }, 8100);

    expect(new URL(options.health?.http ?? '').host).toBe('127.0.0.1:8100');
  });

  test.for([
    'reference/app-definition',
    'plugins/deploy',
    'guides/one-server',
    'guides/operating-apps',
  ])('in %s.md is valid', async (page) => {
    const text = readFileSync(new URL(`../../../../docs/${page}.md`, import.meta.url), 'utf8');
    const blocks = text.match(/^# tserf\.yaml\n[^`]*/gm) ?? [];

    expect(await Promise.all(blocks.map(parse))).not.toEqual([]);
  });

  test('may have other dollar signs in its variables', async () => {
    await expect(parse('env: { HASH: $2y$10$PORTx, FORMAT: $level }')).resolves.toBeDefined();
  });

  test('sets variables as they are written', async () => {
    const definition = await parse('env: { API: 1.10, ZIP: 01067, DEBUG: False, WORKERS: 4 }');

    expect(resolveOptions({}, definition, 8100).env).toEqual({
      API: '1.10',
      ZIP: '01067',
      DEBUG: 'False',
      WORKERS: '4',
    });
  });
});

test('the definition for a Procfile is valid, and has the same commands', async () => {
  const web = 'gunicorn --bind :$PORT "shop:create()"';
  const worker = "QUEUE=* rake jobs:work # it's: slow";
  const procfile = `# Heroku\r\nweb: ${web}\r\n\r\nMail_Worker:${worker}\nrelease: true\nclock: [ -x a ] && a`;

  expect(await parse(definitionFromProcfile(procfile) ?? '')).toEqual({
    migrate: 'true',
    run: { web, 'mail-worker': worker, clock: '[ -x a ] && a' },
  });
  expect(definitionFromProcfile('release: ./migrate')).toBeUndefined();
});

describe("a node's entry", () => {
  test('overrides nothing with its defaults', () => {
    expect(resolveOptions(entryOf({}), shop, 8100)).toMatchObject({
      ...shop,
      health: { http: 'http://127.0.0.1:8100/up' },
      healthy_for: 1_000,
      keep: 5,
    });
  });

  test('wins, name by name', () => {
    const entry = entryOf({ run: './big', env: { CURRENCY: 'USD' }, port: 80, healthy_for: '10s' });

    expect(resolveOptions(entry, shop, 8100)).toMatchObject({
      run: { web: './big', worker: './worker' },
      env: { CURRENCY: 'USD', LANG: 'de' },
      health: { http: 'http://127.0.0.1:80/up' },
      healthy_for: 10_000,
    });
  });

  test("can choose only a worker, which has neither the app's port, nor its check, nor its name", () => {
    const entry = entryOf({ processes: ['worker'] });

    const { run, port, health } = resolveOptions(
      entry,
      { ...shop, health: 'curl -f localhost' },
      8100,
    );

    expect({ run, port, health }).toEqual({ run: { worker: './worker' } });
    expect(mainServiceOf('shop', entry)).toBe('shop.worker');
  });

  test.for([{ dir: '/srv/shop' }, { image: 'shop' }])(
    '%j takes nothing from a definition',
    (entry) => {
      expect(resolveOptions(entryOf(entry), { ...shop, migrate: 'id' }, 8100)).toEqual(
        resolveOptions(entryOf(entry), undefined, undefined),
      );
    },
  );

  test.for([
    [{}, undefined, 'there is nothing to run'],
    [{ processes: ['wroker'] }, shop, 'lists wroker, but the release has only web, worker'],
    [{}, { run: { api: './api' }, health: '/up' }, "'health' needs a process named web"],
    [{ writable: ['media'] }, shop, 'is already covered by media'],
  ] as const)('%j does not go with %j', ([entry, definition, problem]) => {
    expect(combinationProblem(entryOf(entry), definition)).toContain(problem);
  });
});

test("a diff shows the changed settings, and those that have no effect, without the node's values", () => {
  const next = { ...shop, run: './web', env: { ...shop.env, CURRENCY: 'USD', TOKEN: 'none' } };

  expect(
    definitionDiff(shop, next, entryOf({ env: { TOKEN: 'hunter2' } }), []).split('\n'),
  ).toEqual([
    '-env.CURRENCY: EUR',
    '+env.CURRENCY: USD',
    "+env.TOKEN: none (no effect, because the node's entry sets it)",
    '-run.worker: ./worker',
  ]);
});

test('a dry run says that a secret overrides a changed variable', () => {
  expect(definitionDiff({}, { env: { MODE: 'a' } }, {}, ['MODE'])).toBe(
    '+env.MODE: a (no effect, because a secret sets it)',
  );
});

test("only a node without a web process is warned that it lacks the others' uploads", () => {
  expect(separatedData({ processes: ['worker'], shared: ['media'] })).toContain('write to media');
  expect(separatedData({ processes: ['web'], shared: ['media'] })).toBeUndefined();
  expect(separatedData({ processes: ['worker'] })).toBeUndefined();
});

describe('a definition as people save it', () => {
  test.each([
    ['UTF-16', Buffer.from('\ufeffrun: ./Zürich\r\n', 'utf16le')],
    [
      'an odd byte in a comment',
      Buffer.concat([Buffer.from('run: ./Zürich\n'), Buffer.from('# ü', 'latin1')]),
    ],
  ])('is read with %s', async (_, bytes) => {
    expect(await parseDefinition(bytes)).toEqual({ run: './Zürich' });
  });

  test('has text as it is written where text is expected, and values elsewhere', async () => {
    const text = 'run: ./a\noverlap: False\nenv: { V: 1.10, B: False }\nshared: [./uploads, 2024]';

    expect(resolveOptions({}, await parse(text), 80)).toMatchObject({
      overlap: false,
      env: { V: '1.10', B: 'False' },
      shared: ['uploads', '2024'],
    });
  });

  test('cannot turn a command off with false', async () => {
    await expect(parse('build: false')).rejects.toThrow("'build' must be a string");
  });

  test.each([
    [Buffer.from('run: ./Zürich', 'latin1'), ':1:9: the line is not UTF-8'],
    [Buffer.from('jobs: { a: { cron: "@daily", timezone: BST, run: a } }'), 'is ambiguous'],
  ])('%s is refused, unless it was signed earlier', async (bytes, message) => {
    await expect(parseDefinition(bytes)).rejects.toThrow(message);
    await expect(parseDefinition(bytes, 'stored')).resolves.toBeDefined();
  });
});
