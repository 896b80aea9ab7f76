import { describe, expect, test } from 'vitest';
import { type CaddyEntry, type Configuration, digestOf } from '../../src/setup/configuration.js';
import { factsOf } from '../../src/setup/facts.js';
import { obstaclesTo } from '../../src/setup/obstacles.js';
import {
  type Cluster,
  type ClusterWishes,
  clusterOf,
  isNewerThan,
  operatorProblems,
  packageKind,
  planCluster,
  planServers,
  type Server,
} from '../../src/setup/plan.js';
import {
  changesText,
  grantsText,
  notesText,
  portsText,
  wayBackText,
} from '../../src/setup/plan-text.js';

type Said = Readonly<Record<string, string | string[]>>;

const file = (name: string, text = '') => ({ name, base64: btoa(text), isExecutable: false });
const shop = file('shop.yaml');
const deb = {
  source: 'tserf-x64.deb',
  hash: 'new',
  version: '0.2.0',
  read: async () => new Uint8Array(),
};

function fresh(host: string, said: Said = {}, files = [shop]): Server {
  const system = { system: 'Linux x86_64', systemd: 'systemd 252 (252.3)', libc: 'glibc 2.36' };
  const all = Object.entries({ ...system, format: 'deb', hostname: host, machine: host, ...said });
  const messages = all.map(([key, value]) => [key, [value].flat()] as const);
  const facts = factsOf(new Map(messages.filter(([, values]) => values.length > 0)), [
    'caddy',
    'docker.io',
  ]);
  return {
    address: `ssh://${host}`,
    facts,
    configuration: {
      files,
      nodeName: undefined,
      notes: [],
      addresses: {},
      caddyEntries: [],
      hasContainers: false,
    },
  };
}

function member(host: string, said: Said = {}, files = [shop]): Server {
  const state = {
    package: 'new',
    running: 'yes',
    unknown: 'yes',
    cluster: '"production"',
    key: 'one',
    operators: btoa('ada ssh-ed25519 ADA'),
    members: btoa(JSON.stringify({ members: [{ name: host }] })),
    file: `shop.yaml ${digestOf(shop)}`,
  };
  return fresh(host, { ...state, ...said }, files);
}

function plan(servers: Server[], wishes: Partial<ClusterWishes> = {}, isSelfManaged = false) {
  const defaults = { connected: undefined, name: undefined, ownKeys: ['ssh-ed25519 ADA'] };
  const cluster = planCluster(servers, { ...defaults, ...wishes });
  const packages = new Map(
    servers.filter(({ facts }) => packageKind(facts) === 'x64.deb').map((each) => [each, deb]),
  );
  return planServers(servers, cluster, { packages, isSelfManaged, systemPackages: [] }).map(
    (each) => `${each.server.facts.hostname}: ${changesText(each).join('; ')}`,
  );
}

const connected = clusterOf(member('a'));
const installs = 'install tserf 0.2.0 (tserf-x64.deb)';
const joins = `${installs}; join the cluster; write shop.yaml`;

test('a server cannot add to the requested packages', () => {
  const server = member('a', { missing: ['caddy', 'openssh-server-', '--purge'] });
  expect(plan([server])).toEqual(['a: install caddy']);
});

test.each([
  ['0.10.0', true],
  ['0.9.0', false],
  ['0.9.0-rc.1', false],
  ['0.8.9', false],
  ['cannot execute', false],
])('that a server with %s is newer than 0.9.0 is %s', (version, isNewer) => {
  expect(isNewerThan('0.9.0', member('a', { version }).facts)).toBe(isNewer);
});

test.each([
  ['0.1.0', 'upgrade tserf from 0.1.0 to 0.2.0'],
  ['0.10.0', 'downgrade tserf from 0.10.0 to 0.2.0'],
  ['0.2.0', 'install tserf 0.2.0 over 0.2.0'],
])('the plan for a server with %s is to %s', (version, text) => {
  expect(plan([member('a', { package: 'old', version })])).toEqual([`a: ${text} (tserf-x64.deb)`]);
});

test('the first server creates the cluster, and the others join it', () => {
  expect(plan([fresh('a'), fresh('b')])).toEqual([
    `a: ${joins.replace('join', 'create')}`,
    `b: ${joins}`,
  ]);
});

test('a new server joins the connected cluster', () => {
  expect(plan([fresh('b')], { connected })).toEqual([`b: ${joins}`]);
});

test("without a connection, the user's own member comes first and doesn't change", () => {
  expect(plan([fresh('b'), member('a')])).toEqual(['a: ', `b: ${joins}`]);
});

test.each<[string, Server]>([
  [installs, member('a', { package: 'old' })],
  ['install caddy', member('a', { missing: 'caddy' })],
  ['add ada to the group tserf', member('a', { outsider: 'ada' })],
  ['start the agent', member('a', { running: [] })],
  ['enable the agent', member('a', { unit: 'tserf active disabled' })],
  ['start tserf-control.socket', member('a', { unit: 'tserf-control.socket inactive static' })],
  ['', member('a', { unit: 'tserf-control.socket inactive masked' })],
  [`${installs}; restore /usr/bin/tserf`, member('a', { deleted: '/usr/bin/tserf' })],
  ['restore the files of -self-managed', member('a', { 'self-managed': 'partly' })],
  ['write shop.yaml', member('a', {}, [file('shop.yaml', 'changed')])],
  ['write shop.yaml', member('a', {}, [{ ...shop, isExecutable: true }])],
  ['write blog.yaml; remove shop.yaml', member('a', {}, [file('blog.yaml')])],
  ['', { ...member('a'), configuration: undefined }],
  ['', member('a', { key: ['rotating', 'one'] })],
  ['', member('a', { system: 'Linux aarch64', package: '' })],
])('a member gets only what differs: "%s" (%#)', (changes, server) => {
  expect(plan([server], { connected })).toEqual([`a: ${changes}`]);
});

test('a server becomes self-managed once', () => {
  expect(plan([member('a', { 'self-managed': 'yes' }), member('b')], {}, true)).toEqual([
    'a: ',
    'b: let the agent change its own configuration and version',
  ]);
});

test.each<[string, Server[], Partial<ClusterWishes>]>([
  ["another cluster, 'staging'", [member('b', { cluster: 'staging' })], { connected }],
  ["also named 'production'", [member('b', { key: 'two' })], { connected }],
  ["another cluster, 'production'", [member('b')], { ownKeys: ['ssh-ed25519 BOB'] }],
  ["another cluster, 'production'", [member('b')], { name: 'staging' }],
  ["not to 'staging'", [fresh('b')], { connected, name: 'staging' }],
  ['configured by hand', [fresh('b', { unknown: 'yes' })], {}],
  ['state is gone: /var/lib/tserf', [member('b', { key: [], lost: 'yes' })], { connected }],
  ['the same machine as ssh://a', [fresh('a'), fresh('b', { machine: 'a' })], {}],
  ["also named 'a'", [fresh('a'), fresh('b', { hostname: 'a' })], {}],
  ["also named 'a'", [fresh('b', { hostname: 'a' })], { connected }],
  [
    '/usr/bin/tserf is missing',
    [member('a', { system: 'Linux aarch64', deleted: '/usr/bin/tserf' })],
    {},
  ],
  ['needs apt or dnf', [fresh('b', { format: [] })], {}],
  ['needs tserf-arm64.rpm', [fresh('b', { system: 'Linux aarch64', format: 'rpm' })], {}],
])('a server is refused: %s (%#)', (message, servers, wishes) => {
  expect(() => plan(servers, wishes)).toThrow(message);
});

test.each<[Said, string]>([
  [{ system: 'FreeBSD amd64' }, 'not FreeBSD amd64'],
  [{ systemd: [] }, 'without systemd'],
  [{ systemd: 'systemd 219' }, 'runs systemd 219'],
  [{ libc: 'glibc 2.17' }, 'has glibc 2.17'],
])('%j is unsupported', (said, reason) => {
  expect(fresh('a', said).facts.unsupported).toContain(reason);
});

describe('what else is on a server', () => {
  const https: CaddyEntry = { isConditional: false, isUserManaged: false, hasHttps: true };
  const stopped = { unit: 'caddy failed disabled' };
  const hadSites = { ...stopped, 'caddy-sites': 'yes', 'caddy-file': 'shop.yaml' };
  const nginx = (address: string) => ({ listener: `tcp ${address} nginx.service nginx` });
  const anyIpv6 = '0'.repeat(32);

  const configured = (server: Server, settings: Partial<Configuration>): Server => ({
    ...server,
    configuration: server.configuration && { ...server.configuration, ...settings },
  });
  const withEntry = (server: Server, entry: Partial<CaddyEntry> = {}) =>
    configured(server, { caddyEntries: [{ ...https, ...entry }] });
  const withImage = (server: Server) => configured(server, { hasContainers: true });
  const unconfigured = (server: Server): Server => ({ ...server, configuration: undefined });
  const plansOf = (server: Server, systemPackages: string[] = []) =>
    planServers([server], connected, {
      packages: new Map([[server, deb]]),
      isSelfManaged: false,
      systemPackages,
    });
  const obstacles = (server: Server, systemPackages?: string[], bind?: string) =>
    plansOf(server, systemPackages).flatMap((each) => obstaclesTo(each, bind));

  test.each<[string, Server, string[]?]>([
    ['enable Caddy,start Caddy', withEntry(member('a', stopped))],
    ['enable Caddy,start Caddy', member('a', stopped), ['caddy']],
    ['enable Caddy,start Caddy', unconfigured(member('a', hadSites))],
    ['enable Caddy,start Caddy', withEntry(member('a', hadSites), { isConditional: true })],
    ['', member('a', stopped)],
    ['', member('a', hadSites)],
    ['', withEntry(member('a', stopped), { isConditional: true })],
    ['', withEntry(member('a', stopped), { isUserManaged: true }), ['caddy']],
    [
      "restore Caddy's drop-in",
      withEntry(member('a', { unit: 'caddy active enabled', 'caddy-drop-in-deleted': 'yes' })),
    ],
  ])('Caddy is repaired only if the server uses it: "%s" (%#)', (changes, server, install) => {
    expect(plansOf(server, install).flatMap(changesText).join()).toBe(changes);
  });

  const docker = { 'docker-group': 'present' };

  test.each<[boolean, Server]>([
    [true, withImage(member('a', docker))],
    [true, withImage(fresh('b', { missing: 'docker.io' }))],
    [false, withImage(member('a', { 'docker-group': 'joined' }))],
    [false, member('a', docker)],
    [false, fresh('b', { missing: 'docker.io' })],
    [false, unconfigured(member('a', docker))],
  ])('that the agent is to join the group docker is %s (%#)', (joinsGroup, server) => {
    const changes = plansOf(server).flatMap(changesText).join();

    expect(changes.includes('group docker, which makes it root in effect')).toBe(joinsGroup);
    expect(obstacles(server)).toEqual([]);
  });

  const joined = { 'docker-group': 'joined' };
  const added = { ...joined, 'docker-group-added': 'yes' };
  const oldApp = { 'image-file': 'shop.yaml' };
  const leaves = /^remove the agent from the group docker[^\n]*$/;
  const silent = /^$/;

  test.each<[string, Server, RegExp]>([
    ['its app is removed', member('a', { ...added, ...oldApp }), leaves],
    ['its app is gone', unconfigured(member('a', added)), leaves],
    ['an earlier version has added it', member('a', { ...joined, ...oldApp }), leaves],
    ['its app stays', withImage(member('a', added)), silent],
    ['there is no -config', unconfigured(member('a', { ...added, ...oldApp })), silent],
    ['an app was pushed', member('a', { ...added, 'image-file': 'b.yaml' }), /^Note.*b\.yaml$/],
    ['a container runs', member('a', { ...added, container: 'shop' }), /^Note.*still runs shop/],
    ['Docker is down', member('a', { ...added, 'containers-unknown': 'yes' }), /^Note.*not say/],
    [
      'it was added by hand',
      member('a', { ...added, ...oldApp, 'docker-group-added': 'no' }),
      silent,
    ],
    ['nobody knows who has added it', member('a', joined), /^Note.*gpasswd --delete tserf docker/],
  ])('the agent keeps the group docker only while it may be needed: %s', (_, server, text) => {
    const plans = plansOf(server);

    expect([...plans.flatMap(changesText), ...notesText(plans)].join('\n')).toMatch(text);
  });

  test('the way back names the installed version only if its agent has responded', () => {
    const wayBack = (server: Server) => plansOf(server).flatMap(wayBackText).join();

    expect(wayBack(member('a', { version: '0.1.0' }))).toMatch(/-package=OLD.*tserf 0\.1\.0/);
    expect(wayBack(member('a', { version: '0.1.0', members: [] }))).toMatch(
      /last tserf that worked/,
    );
    expect(wayBack(fresh('b'))).toBe('');
  });

  test.each<[string, Server, string[]?]>([
    [
      'nginx (nginx.service) listens on port 80, which Caddy needs',
      fresh('b', { missing: 'caddy', ...nginx('00000000:0050') }),
      ['caddy'],
    ],
    [
      'which you can create before Caddy is installed',
      fresh('b', { missing: 'caddy', ...nginx('00000000:0050') }),
      ['caddy'],
    ],
    [
      'port 443',
      withEntry(member('a', { unit: 'caddy active enabled', ...nginx(`${anyIpv6}:01BB`) })),
    ],
    ['port 80', unconfigured(member('a', { ...hadSites, ...nginx('0100007F:0050') }))],
    [
      'dockerd (docker.service) listens on port 7946, which the agent needs',
      fresh('b', { listener: `udp ${anyIpv6}:1F0A docker.service dockerd` }),
    ],
    ['my agent listens on port 7373', fresh('b', { listener: 'tcp 0100007F:1CCD  my agent' })],
    [
      "another port with 'http_addr'",
      configured(fresh('b', nginx('00000000:1F90')), { addresses: { http_addr: ':8080' } }),
    ],
    [
      'port 8000',
      member('a', {
        settings: '{"settings":{"bind":"10.0.0.5:8000"}}',
        ...nginx('0000000000000000FFFF00000500000A:1F40'),
      }),
    ],
    ['no group docker', withImage(fresh('b'))],
    ['pass -install=caddy', withEntry(fresh('b'))],
    ['systemctl unmask caddy', withEntry(member('a', { unit: 'caddy inactive masked' }))],
    ['systemctl unmask tserf', fresh('b', { unit: 'tserf inactive masked' })],
  ])('an obstacle is found: %s', (message, server, install) => {
    expect(obstacles(server, install)).toEqual([expect.stringContaining(message)]);
  });

  test.each<[string, Server]>([
    ['no Caddy is wanted', fresh('b', nginx('00000000:0050'))],
    ['it is the agent', fresh('b', { listener: 'tcp 0100007F:1F0A tserf.service tserf' })],
    ['it has another address', fresh('b', nginx('0500000A:1CCD'))],
    [
      'Caddy has another port',
      withEntry(member('a', { ...stopped, 'caddy-http_port': '81', ...nginx('00000000:0050') })),
    ],
    [
      'Caddy has another address',
      withEntry(
        member('a', { ...stopped, 'caddy-default_bind': '10.0.0.6', ...nginx('0500000A:0050') }),
      ),
    ],
    [
      'no site has HTTPS',
      withEntry(member('a', { ...stopped, ...nginx('00000000:01BB') }), { hasHttps: false }),
    ],
    [
      'new files may move the agent',
      member('a', { settings: '{"settings":{}}', ...nginx('00000000:1CCD') }, []),
    ],
  ])('a listener is no obstacle if %s', (_, server) => {
    expect(obstacles(server)).toEqual([]);
  });

  test('-bind can avoid a port that is taken', () => {
    expect(obstacles(fresh('b', nginx('00000000:1F0A')), [], '10.0.0.5:7947')).toEqual([]);
  });

  test.each([
    ['2.6.2', 'changed', 1],
    ['2.6.2', '', 0],
    ['v2.11.2 h1:abc=', 'changed', 0],
  ])(
    'with Caddy %s and sites that are "%s", there are %i notes about WebSockets',
    (version, text, count) => {
      const said = { ...hadSites, unit: 'caddy active enabled', 'caddy-version': version };

      const notes = notesText(plansOf(member('a', said, [file('shop.yaml', text)])));

      expect(notes.filter((note) => note.includes('WebSockets'))).toHaveLength(count);
    },
  );
});

describe('-operator for an existing cluster', () => {
  const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJLOgscBNsIWUNWpYL2txMLYBPRpBZKcBNV8VXBuM+6r';
  const admin = `ada namespaces="*@tserf" ${key}`;
  const problems = (operators: string, revoked = '') =>
    operatorProblems(
      clusterOf(member('a', { operators: btoa(operators), revoked: btoa(revoked) })) as Cluster,
      new Map([[key, 'ada']]),
    );

  test('may repeat a key that has all roles', () => {
    expect(problems(admin)).toEqual([]);
  });

  test.each([
    ['commented out', `# ${admin}`, ''],
    ['limited', admin.replace('*', 'exec'), ''],
    ['revoked', admin, key],
  ])('is refused if the key is %s', (_, operators, revoked) => {
    expect(problems(operators, revoked)).toEqual([
      expect.stringContaining('does not have all roles'),
    ]);
  });
});

describe('the summary', () => {
  const members = [5, 6].map((n) => ({ name: `web-${n}`, address: `10.0.0.${n}`, port: 7946 }));
  const reports = [
    { node: 'web-5', members, plugins: ['caddy', 'deploy'], lacksSecrets: [], warnings: [] },
    { node: 'web-6', members, plugins: ['deploy'], lacksSecrets: ['shop'], warnings: [] },
  ].map((report) => ({ ...report, unreadableState: [], httpPort: 80, httpsPort: 443 }));

  test('opens only the proxy to everyone', () => {
    expect(portsText(reports).slice(1)).toEqual([
      '  80 and 443 TCP on web-5, to everyone',
      '  7946 TCP and UDP, only between the servers: 10.0.0.5, 10.0.0.6',
      '  23000-23999 TCP (apps) on web-5, web-6, only to a proxy on another server',
    ]);
  });

  test("names the ports of each server's Caddyfile", () => {
    const moved = reports.map((each) => ({ ...each, node: `${each.node}b`, httpsPort: 8_443 }));
    expect(portsText([...reports, ...moved]).slice(1, 3)).toEqual([
      '  80 and 443 TCP on web-5, to everyone',
      '  80 and 8443 TCP on web-5b, to everyone',
    ]);
  });

  test('names the grants that are missing', () => {
    expect(grantsText(reports).join('\n')).toMatch(/on web-6:\n {2}tserf secret grant shop$/);
  });
});
