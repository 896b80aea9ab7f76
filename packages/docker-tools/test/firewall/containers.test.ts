import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { auditContainer, auditRpc } from '../../src/firewall/containers.js';

const place = (HostIp: string) => [{ HostIp, HostPort: '8000' }];

function audit(
  Ports: Record<string, ReturnType<typeof place>>,
  HostConfig = {},
  Args: string[] = [],
) {
  const findings = auditContainer({
    Name: '/web',
    Args,
    HostConfig: { NetworkMode: 'lab', ...HostConfig },
    NetworkSettings: { Ports },
  });
  return findings.map(({ id, severity, text }) => [id, severity, text]);
}

test('finds publicly exposed ports, especially RPC, and says which rules apply to them', () => {
  const found = audit({
    '1/tcp': place('127.0.0.1'),
    '80/tcp': [...place('0.0.0.0'), ...place('::')],
    '7373/tcp': place('::'),
  });

  expect(found).toEqual([
    [
      'open-port',
      'medium',
      'web: other machines can reach port 80/tcp at 0.0.0.0:8000; INPUT rules, such as those of ufw, do not apply to it (restrict it in the DOCKER-USER chain, or publish it on 127.0.0.1)',
    ],
    ['open-port', 'high', expect.stringMatching(/ port 7373\/tcp at \[::\]:8000; .*DOCKER-USER/)],
  ]);
});

test.each([
  [['agent', '-rpc-addr=0.0.0.0:7400']],
  [['agent', '--rpc-addr', '0.0.0.0:7400']],
  [['agent', '-rpc-addr=127.0.0.1:7373', '-rpc-addr=[::]:7400']],
])('finds the RPC port in %j', (args) => {
  const found = audit({ '7373/tcp': place('::'), '7400/tcp': place('::') }, {}, args);

  expect(found.map(([, severity]) => severity)).toEqual(['medium', 'high']);
});

/** The responses to a handshake and to a members request. */
const answers = ['\x82\xa3Seq\x01\xa5Error\xa0', '\x82\xa3Seq\x02\xa5Error\xa0\x81\xa7Members\x90'];

test('finds an agent that accepts unauthenticated RPC on the port from its -rpc-addr', async () => {
  const agent = createServer((socket) => {
    const left = [...answers];
    socket.on('data', () => socket.write(Buffer.from(left.shift() ?? '', 'latin1')));
  });
  await new Promise<void>((resolve) => agent.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void agent.close());
  const { port } = agent.address() as AddressInfo;

  const found = await auditRpc({
    Name: '/web',
    Args: ['agent', `-rpc-addr=0.0.0.0:${port}`],
    NetworkSettings: { Networks: { lab: { IPAddress: '127.0.0.1' } } },
  });

  expect(found).toMatchObject([
    { id: 'open-rpc', text: expect.stringContaining(`anyone who can reach 127.0.0.1:${port} `) },
  ]);
});

test.each([
  [{ NetworkMode: 'host' }, 'host-network', 'medium'],
  [{ Privileged: true }, 'privileged', 'medium'],
  [{ NetworkMode: 'default' }, 'default-network', 'low'],
  [{ NetworkMode: 'bridge' }, 'default-network', 'low'],
])('reports a container with %j', (settings, id, severity) => {
  expect(audit({}, settings)).toEqual([[id, severity, expect.stringMatching(/^web: /)]]);
});
