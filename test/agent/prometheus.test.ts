// @module-tag nightly
// @module-tag needs/prometheus
import { hash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { Agent, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { root } from '../harness/pages.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, Running, run } from '../harness/processes.ts';
import { generous } from '../harness/site.ts';

const dir = mkdtempSync(join(tmpdir(), 'tserf-prometheus-'));
const example = join(root, 'examples', 'observability');

afterAll(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

/** Prometheus's response to `alerts` and `query`. */
interface Answer {
  readonly alerts?: readonly { readonly labels: Readonly<Record<string, string>> }[];
  readonly result?: readonly unknown[];
}

/** Starts an agent with two services, one of which doesn't exist. */
async function startAgent(node: string, join?: string) {
  const http = `127.0.0.1:${await freePort()}`;
  const checks = {
    web: `http://${http}/healthz`,
    cache: { tcp: 'tcp://127.0.0.1:1', every: '1s' },
  };
  const settings = {
    http_addr: http,
    tokens: [{ name: 'prometheus', sha256: hash('sha256', 'TOKEN'), permissions: ['read'] }],
    retry_join: join === undefined ? [] : [join],
    handlers: [{ use: '@tserf/handlers/uptime', with: { checks } }],
  };
  const file = writeConfig(`${node}.json`, settings);
  const agent = await Agent.start(tserf, { node, flags: [`-config-file=${file}`] });
  return { agent, http };
}

function writeConfig(name: string, content: object): string {
  const path = `${dir}/${name}`;
  writeFileSync(path, JSON.stringify(content));
  return path;
}

test("Prometheus scrapes the agents, the example's alerts fire, and its dashboard has data", async () => {
  const one = await startAgent('one');
  const two = await startAgent('two', one.agent.gossip);
  await call(tserf, 'event', `-rpc-addr=${one.agent.rpc}`, 'hello');
  const config = parse(readFileSync(join(example, 'prometheus.yml'), 'utf8'));
  config.global.scrape_interval = '1s';
  config.global.evaluation_interval = '1s';
  config.rule_files = [join(example, 'alerts.yml')];
  config.scrape_configs[0].static_configs = [{ targets: [one.http, two.http] }];
  const address = `127.0.0.1:${await freePort()}`;
  new Running('prometheus', [
    `--config.file=${writeConfig('prometheus.yml', config)}`,
    `--storage.tsdb.path=${dir}/data`,
    `--web.listen-address=${address}`,
  ]);
  const ask = async (path: string) => {
    const response = await fetch(`http://${address}/api/v1/${path}`);
    const answer = (await response.json()) as { data: Answer; error?: string };
    expect(answer.error).toBeUndefined();
    return answer.data;
  };
  const alerts = async () => (await ask('alerts')).alerts?.map(({ labels }) => labels['alertname']);

  await eventually(async () => expect(await alerts()).toContain('ServiceDown'), generous);
  await eventually(
    async () => expect((await ask('query?query=tserf_round_trips_total')).result).toHaveLength(2),
    generous,
  );
  await two.agent.kill();
  await eventually(async () => expect(await alerts()).toContain('NodeFailed'), generous);

  const { panels } = JSON.parse(readFileSync(join(example, 'dashboard.json'), 'utf8'));
  const empty: string[] = [];
  for (const { title, targets } of panels)
    for (const { expr } of targets) {
      const { result } = await ask(`query?query=${encodeURIComponent(expr)}`);
      if (result?.length === 0) empty.push(title);
    }
  expect(empty).toEqual([]);
});

test('metrics follow Prometheus conventions', async () => {
  const { http } = await startAgent('three');
  const response = await fetch(`http://${http}/metrics`, {
    headers: { authorization: 'Bearer TOKEN' },
  });
  const file = join(dir, 'metrics');
  writeFileSync(file, await response.text());

  expect(await run('sh', ['-c', `promtool check metrics < ${file}`])).toMatchObject({
    code: 0,
    stderr: '',
  });
});

test("Prometheus scrapes a service's requests, which follow its conventions too", async () => {
  const server = join(root, 'examples/quota/server.ts');
  const service = new Running(process.execPath, [server, '--port=0', '--gossip=127.0.0.1:0']);
  const [, http = ''] = await service.printed(/serves http:\/\/(\S+)/);
  for (const amount of [1, 1_000])
    await fetch(`http://${http}/take/ada?amount=${amount}`, { method: 'POST' });
  const scrape = {
    job_name: 'quota',
    scrape_interval: '1s',
    static_configs: [{ targets: [http] }],
  };
  const address = `127.0.0.1:${await freePort()}`;
  new Running('prometheus', [
    `--config.file=${writeConfig('service.yml', { scrape_configs: [scrape] })}`,
    `--storage.tsdb.path=${dir}/service-data`,
    `--web.listen-address=${address}`,
  ]);
  const valuesOf = async (query: string) => {
    const response = await fetch(
      `http://${address}/api/v1/query?query=${encodeURIComponent(query)}`,
    );
    const { data } = (await response.json()) as { data: { result: { value: [number, string] }[] } };
    return data.result.map(({ value }) => Number(value[1]));
  };

  const errors = 'tserf_sent_request_errors_total{request="quota.take",code="OVER_QUOTA"}';
  await eventually(async () => expect(await valuesOf(errors)).toEqual([1]), generous);
  const [median] = await valuesOf('histogram_quantile(0.5, tserf_received_request_seconds_bucket)');
  expect(median).toBeGreaterThan(0);
  writeFileSync(join(dir, 'service'), await (await fetch(`http://${http}/metrics`)).text());
  const checked = await run('sh', ['-c', `promtool check metrics < ${dir}/service`]);
  expect(checked).toMatchObject({ code: 0, stderr: '' });
});

test('the first failed rollout fires an alert, which later resolves', async () => {
  const series = 'tserf_handler_counts_total{handler="deploy",what="failed"}';
  const expr = 'count(ALERTS{alertname="RolloutFailed"})';
  const firing = [{ labels: '{}', value: 1 }];
  const times = Object.entries({ '4m': [], '6m': firing, '20m': [], '28m': firing });
  const file = writeConfig('rules-test.yml', {
    rule_files: [join(example, 'alerts.yml')],
    tests: [
      {
        interval: '1m',
        input_series: [{ series, values: '_x5 1+0x20 2+0x5' }],
        promql_expr_test: times.map(([eval_time, exp_samples]) => ({
          expr,
          eval_time,
          exp_samples,
        })),
      },
    ],
  });

  expect(await run('promtool', ['test', 'rules', file])).toMatchObject({ code: 0, stderr: '' });
});
