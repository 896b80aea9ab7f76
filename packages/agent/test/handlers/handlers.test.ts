import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { incomingQuery, userEvent } from '../events.js';
import { member } from '../rpc/fake-host.js';
import { eventually, isRunning } from '../running.js';
import { cleanUpHandlers, config, dir, type Started, start, until } from './started-handlers.js';

cleanUpHandlers();

describe('a script', () => {
  test('gets the event, and the log shows its output', async () => {
    const one = await start(() => ({
      eventHandlers: ['user:deploy=cat; echo "$SERF_USER_EVENT"'],
    }));

    one.handlers.take(userEvent('other', { text: 'no' }));
    one.handlers.take(userEvent('deploy', { text: 'yes' }));

    await one.logging("[DEBUG] agent: Event 'user' script output: yes\ndeploy\n");
    expect(one.log).toHaveLength(1);
  });

  test("gets the agent's RPC address and token, and the log does not show the token", async () => {
    const one = await start((self) => ({
      eventHandlers: [`user=${self.say('$SERF_RPC_ADDR,$SERF_RPC_AUTH')}; env | grep RPC_AUTH`],
    }));

    one.handlers.take(userEvent('u'));

    await one.saying('127.0.0.1:7373,secret');
    await one.logging("[DEBUG] agent: Event 'user' script output: SERF_RPC_AUTH=[rpc_auth]\n");
  });

  test('responds to a query with its whole output', async () => {
    const one = await start(() => ({ eventHandlers: ['query:load=echo out; echo err >&2'] }));

    one.ask('load');

    await eventually(() => one.answers.length > 0);
    expect(one.answers).toEqual(['out\nerr\n']);
  });

  test('sends no response if it fails or prints nothing, and its last output follows the error', async () => {
    const one = await start(() => ({
      eventHandlers: ['query=true', 'query=echo a; exit 3', 'query=echo b; kill -KILL $$'],
    }));

    one.ask('load');

    await one.logging("[ERR] agent: Output of script 'echo b; kill -KILL $$': b");
    expect(one.log).toEqual([
      "[DEBUG] agent: Event 'query' script output: ",
      "[DEBUG] agent: Event 'query' script output: a\n",
      "[ERR] agent: Error invoking script 'echo a; exit 3': exit status 3",
      "[ERR] agent: Output of script 'echo a; exit 3': a",
      "[DEBUG] agent: Event 'query' script output: b\n",
      "[ERR] agent: Error invoking script 'echo b; kill -KILL $$': signal: killed",
      "[ERR] agent: Output of script 'echo b; kill -KILL $$': b",
    ]);
    expect(one.answers).toEqual([]);
  });

  test('logs the reason if its response is refused', async () => {
    const one = await start(() => ({ eventHandlers: ['query=echo a'] }));
    const reason = 'failed to respond to key query: response already sent';

    one.handlers.take(incomingQuery('big', { respond: () => Promise.reject(new Error(reason)) }));

    await one.logging(`[WARN] agent: Failed to respond to query 'query: big': ${reason}`);
  });

  test('that cannot be started is logged immediately, and again when an event needs it', async () => {
    const one = await start((self) => ({
      eventHandlers: ['user=/nonexistent.sh arg', `user=${self.say('next')}`],
    }));
    const reason =
      "agent: Cannot run script '/nonexistent.sh arg': /nonexistent.sh: no such file or directory";
    await one.logging(`[WARN] ${reason}`);

    one.handlers.take(userEvent('u'));

    await one.saying('next');
    expect(one.log).toContain(`[ERR] ${reason}`);
    expect(one.log).toContain(
      "[ERR] agent: Error invoking script '/nonexistent.sh arg': exit status 127",
    );
  });

  test('that prints too much keeps its last 8192 bytes, and the log shows the total', async () => {
    const one = await start(() => ({ eventHandlers: ['query=seq 1 3000'] }));

    one.ask('q');

    await one.logging(
      "[WARN] agent: Script 'seq 1 3000' generated 13893 bytes of output, truncated to 8192",
    );
    await eventually(() => one.answers.length > 0);
    expect(one.answers[0]).toHaveLength(8_192);
    expect(one.answers[0]).toMatch(/\n3000\n$/);
  });

  test('that takes more than a second is logged once as slow', async () => {
    const one = await start(() => ({ eventHandlers: ['user=sleep 1.3'] }));

    one.handlers.take(userEvent('u'));

    await one.logging("[DEBUG] agent: Event 'user' script output: ");
    expect(one.slow).toEqual(["[WARN] agent: Script 'sleep 1.3' slow, execution exceeding 1s"]);
  });

  test('sees one of two tags that set the same variable, and the log warns once', async () => {
    const one = await start(() => ({ eventHandlers: ['user=echo $SERF_TAG_A_B'] }));
    one.tags = { 'a-b': '1', 'a.b': '2' };

    for (const name of ['u1', 'u2']) one.handlers.take(userEvent(name));

    await eventually(() => one.log.length === 3);
    expect(one.log[0]).toMatch(/^\[WARN\] agent: Tags 'a-b' and 'a\.b' all set SERF_TAG_A_B/);
    expect(one.log[2]).toBe("[DEBUG] agent: Event 'user' script output: 2\n");
  });
});

describe('Serf-style scripts', () => {
  test('handle one event at a time, in the configured order', async () => {
    const one = await start((self) => ({
      eventHandlers: [
        `user=${self.say('a1')}; sleep 0.3; ${self.say('a2')}`,
        `user,query=${self.say('b')}`,
        `member-join=${self.say('c')}`,
        `member-join,*=${self.say('d')}`,
      ],
    }));

    one.handlers.take(userEvent('u1'));
    one.handlers.take({ type: 'member-join', members: [member('m')] });
    one.handlers.take(userEvent('u2'));

    await one.saying('a1', 'a2', 'b', 'd', 'c', 'd', 'd', 'a1', 'a2', 'b', 'd');
  });

  test('have no timeout unless one is set', async () => {
    const one = await start(() => ({
      eventHandlers: ['user=echo waiting; sleep 600'],
      eventHandlerTimeoutMs: 1_000,
    }));

    one.handlers.take(userEvent('u'));

    const script = "script 'echo waiting; sleep 600'";
    await one.logging(`[ERR] agent: Error invoking ${script}: timed out after 1s`);
    await one.logging(`[ERR] agent: Output of ${script}: waiting`);
    expect(one.handlers.states()).toMatchObject([{ timedOut: 1 }]);
  });

  test('use the new handler list starting with the next event', async () => {
    const one = await start((self) => ({
      eventHandlers: [`user=sleep 0.3; ${self.say('old')}`, `user=${self.say('old')}`],
    }));
    one.handlers.take(userEvent('u1'));
    one.handlers.take(userEvent('u2'));

    await one.handlers.configure(config({ eventHandlers: [`user=${one.say('new')}`] }));

    await one.saying('old', 'old', 'new');
    expect(one.handlers.eventHandlers()).toEqual({ 'user:': one.say('new') });
  });

  test('never run concurrently with themselves, even across a reload', async () => {
    const go = join(dir, 'go-on');
    const handler = (one: Started) => `user=${one.say('start')}; ${until(go)}; ${one.say('end')}`;
    const one = await start((self) => ({ eventHandlers: [handler(self)] }));
    one.handlers.take(userEvent('u1'));
    await one.saying('start');

    await one.handlers.configure(config({ eventHandlers: ['query=true', handler(one)] }));
    one.handlers.take(userEvent('u2'));
    writeFileSync(go, '');

    await one.saying('start', 'end', 'start', 'end');
  });
});

describe('an entry of `handlers:`', () => {
  test("is not delayed by other handlers' hung scripts", async () => {
    const one = await start((self) => ({
      eventHandlers: ['*=sleep 601'],
      handlers: [
        { script: 'sleep 600', on: '*' },
        { script: self.say('ok'), on: ['user', '*'] },
      ],
    }));

    for (const name of ['a', 'b', 'c']) one.handlers.take(userEvent(name));

    await eventually(() => one.handlers.states()[2]?.succeeded === 3);
    expect(one.handlers.states()).toMatchObject([
      { name: 'sleep 601', running: 1, waiting: 2 },
      { name: 'sleep 600', running: 1, waiting: 2 },
      { running: 0, waiting: 0, lastResult: 'succeeded' },
    ]);
  });

  test('runs only while the tags of this node match', async () => {
    const one = await start((self) => ({
      handlers: [
        { script: self.say('web'), on: 'user', where: { role: 'w.b|proxy', dc: '' } },
        { script: self.say('db'), on: 'user', where: { role: 'db' } },
      ],
    }));
    expect(one.handlers.states()).toMatchObject([
      { state: 'idle' },
      { state: 'inactive', mismatch: 'role=web does not match db' },
    ]);

    one.handlers.take(userEvent('u'));
    await one.saying('web');
    one.tags = { role: 'db' };
    one.handlers.take(userEvent('u'));

    await one.saying('web', 'db');
  });

  test('kills a script and all its children at the timeout', async () => {
    const file = join(dir, 'grandchild');
    const script = `sleep 600 & echo $! >${file}; wait`;
    const one = await start(() => ({
      handlers: [{ name: 'n', script, on: 'user', timeout: '1s' }],
    }));

    one.handlers.take(userEvent('u'));

    await one.logging("[ERR] agent: Error invoking script 'n': timed out after 1s");
    const pid = Number(readFileSync(file, 'utf8'));
    await eventually(() => !isRunning(pid));
  });

  test('can run without a shell', async () => {
    const one = await start(() => ({
      handlers: [
        { script: ['printf', '%s %s\\n', '$SERF_EVENT', '*'], on: 'user' },
        { script: ['/nonexistent/program'], on: 'user' },
      ],
    }));

    one.handlers.take(userEvent('u'));

    await one.logging("[DEBUG] agent: Event 'user' script output: $SERF_EVENT *\n");
    await one.logging(
      "[ERR] agent: Error invoking script '/nonexistent/program': fork/exec /nonexistent/program: no such file or directory",
    );
  });

  test('responds with output up to its limit', async () => {
    const one = await start(() => ({
      handlers: [
        { script: 'head -c 100000 /dev/zero | tr "\\0" x', on: 'query', output_limit: 200_000 },
      ],
    }));

    one.ask('q');

    await eventually(() => one.answers.length > 0);
    expect(one.answers[0]).toBe('x'.repeat(100_000));
  });

  test('keeps its queue across a reload that does not change it, and loses it when removed', async () => {
    const go = join(dir, 'go');
    const one = await start(() => ({ handlers: [{ name: 'n', script: until(go), on: 'user' }] }));
    for (const name of ['1', '2', '3']) one.handlers.take(userEvent(name));

    const other = { script: 'true', on: 'query' };
    const same = { name: 'n', script: until(go), on: 'user' };
    await one.handlers.configure(config({ handlers: [other, same] }));
    expect(one.handlers.states()[1]).toMatchObject({ name: 'n', running: 1, waiting: 2 });
    await one.handlers.configure(config({}));
    writeFileSync(go, '');

    await one.logging("[DEBUG] agent: Event 'user' script output: ");
    expect(one.log[0]).toBe("[WARN] agent: Removed script 'n' and dropped 2 queued event(s)");
  });

  test('keeps its queued events and counters when its settings change', async () => {
    const go = join(dir, 'go-changed');
    const entry = { name: 'n', script: until(go), on: 'user' };
    const one = await start(() => ({ handlers: [{ ...entry, script: 'true' }] }));
    one.handlers.take(userEvent('0'));
    await eventually(() => one.handlers.states()[0]?.succeeded === 1);
    await one.handlers.configure(config({ handlers: [entry] }));
    for (const name of ['1', '2', '3']) one.handlers.take(userEvent(name));

    await one.handlers.configure(config({ handlers: [{ ...entry, timeout: '1m' }] }));
    expect(one.handlers.states()).toMatchObject([{ running: 1, waiting: 1, succeeded: 1 }]);
    writeFileSync(go, '');

    await eventually(() => one.handlers.states()[0]?.succeeded === 3);
  });

  test('with an invalid pattern leaves the old configuration in place', async () => {
    const one = await start((self) => ({ eventHandlers: [`user=${self.say('old')}`] }));
    const broken = config({ handlers: [{ script: 'x', on: 'user', where: { role: '[' } }] });

    await expect(one.handlers.configure(broken)).rejects.toThrow(
      'error parsing regexp: missing closing ]',
    );

    one.handlers.take(userEvent('u'));
    await one.saying('old');
  });
});

test('on shutdown, Serf-style scripts keep running and all others are killed', async () => {
  const serfForm = join(dir, 'serfForm');
  const entry = join(dir, 'entry');
  const one = await start((self) => ({
    eventHandlers: [`user=sleep 600 & echo $! >${serfForm}; wait`, `user=${self.say('later')}`],
    handlers: [{ script: `sleep 600 & echo $! >${entry}; wait`, on: 'user', retry: {} }],
  }));
  for (const name of ['a', 'b']) one.handlers.take(userEvent(name));
  const hasText = (file: string) => existsSync(file) && readFileSync(file, 'utf8') !== '';
  await eventually(() => hasText(serfForm) && hasText(entry));

  await one.handlers.stop();
  one.handlers.take(userEvent('c'));
  await one.handlers.stop();

  const pid = Number(readFileSync(entry, 'utf8'));
  await eventually(() => !isRunning(pid));
  const left = Number(readFileSync(serfForm, 'utf8'));
  expect(isRunning(left)).toBe(true);
  process.kill(left);
  expect(one.said).toEqual([]);
});
