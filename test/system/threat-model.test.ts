// Each "cannot" in docs/internals/threat-model.md needs a test. Change a claim only together with
// the tests that prove it.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { root } from '../harness/pages.ts';

interface Proof {
  readonly file: string;
  /** The title as written in the source, including placeholders. */
  readonly title: string;
}

function testsIn(path: string): (title: string) => Proof {
  return (title) => ({ file: `${path}.test.ts`, title });
}

const access = testsIn('packages/agent/test/auth/access');
const operators = testsIn('packages/agent/test/auth/operators/operators');
const nodeServices = testsIn('packages/agent/test/health/node-services');
const httpService = testsIn('packages/agent/test/http/http-service');
const maintenanceRecords = testsIn('packages/agent/test/maintenance/records');
const maintenanceSignatures = testsIn('packages/agent/test/maintenance/signatures');
const agent = testsIn('packages/agent/test/node/agent');
const declaredCalls = testsIn('packages/agent/test/plugins/declared-calls');
const init = testsIn('packages/cli/test/commands/init');
const cluster = testsIn('packages/core/test/cluster/cluster');
const shell = testsIn('packages/core/test/engine/shell');
const dashboard = testsIn('packages/dashboard/test/api');
const secret = testsIn('packages/handlers/test/shared/secrets');
const knownHosts = testsIn('packages/handlers/test/shared/recipients/known-hosts');
const severalFiles = testsIn('packages/handlers/test/config-push/several-files');
const trustFile = testsIn('packages/handlers/test/config-push/trust-file');
const consoles = testsIn('packages/handlers/test/deploy/console');
const containerArguments = testsIn('packages/handlers/test/deploy/container-arguments');
const definition = testsIn('packages/handlers/test/deploy/definition');
const logs = testsIn('packages/handlers/test/deploy/logs');
const removal = testsIn('packages/handlers/test/deploy/removal');
const appSecrets = testsIn('packages/handlers/test/deploy/secrets/node-secrets');
const secretCommands = testsIn('packages/handlers/test/deploy/secrets/commands');
const releaseFiles = testsIn('packages/handlers/test/deploy/release-files');
const signing = testsIn('packages/handlers/test/rollout-commands/signed');
const contentStore = testsIn('packages/rollout/test/content/content-store');
const transfer = testsIn('packages/rollout/test/content/transfer');
const dryRuns = testsIn('packages/rollout/test/engine/dry-runs');
const expiredSigners = testsIn('packages/rollout/test/engine/expired-signers');
const hostileMember = testsIn('packages/rollout/test/engine/hostile-member');
const verifyCommand = testsIn('packages/signing/test/verify-command');
const browser = testsIn('test/browser/real-agent');
const apps = testsIn('test/debian/apps');
const appEscapes = testsIn('test/debian/app-escapes');
const appPorts = testsIn('test/debian/app-ports');
const debian = testsIn('test/debian/debian');
const containers = testsIn('test/docker/deploy');
const signedEvents = testsIn('test/interop/signed-events');
const attacks = testsIn('test/real/rollout-attacks');
const secrets = testsIn('test/real/secrets');
const signedRollouts = testsIn('test/real/signed-rollouts');
const runbooks = testsIn('test/runbooks/runbooks');
const asRoot = testsIn('test/system/as-root');
const exec = testsIn('test/system/operators');

/** The tests that prove each claim, in page order. */
const proofs: Readonly<Record<string, readonly Proof[]>> = {
  'read or change gossip, or join': [
    cluster(
      'encrypted nodes join with and without compression; a node without the key cannot join',
    ),
    shell('packets with another label or without encryption are counted and dropped'),
  ],
  'repeat a signed command on a node, or a step of a rollout, even after a restart': [
    signedEvents(
      'a recorded query is rejected with a different payload, and when replayed after a crash',
    ),
    attacks('replaying the messages of a deploy changes nothing, even after an agent restart'),
  ],

  'deploy, push, exec, or start a handler that has `signed: true`': [
    hostileMember(
      'a spec that no operator has signed is rejected and audited, despite a valid proof',
    ),
    exec('the role is required even with "signatures: log"'),
    signedEvents('an event must be signed by someone with the role, and each one is recorded'),
  ],
  'change a signed command, or use it for another cluster, node or resource': [
    operators('no corrupted command reaches a handler'),
    operators('a signed command is refused: $1'),
    signedRollouts('a node does not admit a spec for other nodes, or for another app'),
  ],
  'change the files of a release or a push, which a signed [manifest](protocol/content.md) lists by hash':
    [
      transfer('a source that sends %s instead of a file is not asked again'),
      contentStore('rejects a batch that does not match its manifest, and discards the upload'),
    ],
  'start, perform, promote, cancel or undo a rollout, or make a failed one succeed': [
    attacks('a member cannot start or commit a rollout by putting its own key into a signed spec'),
    attacks(
      'a member cannot perform, undo, commit or steer a rollout, even on a node that misses its end',
    ),
    hostileMember('cannot turn a failed rollout into a success'),
  ],
  'turn a signed dry run into a rollout, or get its preview': [
    dryRuns('the signature of a dry run can neither start a rollout nor be committed'),
    dryRuns('only the holder of its key can read the result of a dry run'),
  ],
  'bring back an older release or `operators` file on a node that knows the newer one': [
    signedRollouts(
      'a member cannot use real specs to bring back an old release, even after a restart',
    ),
    trustFile('no older signed file replaces an edit that %s, here or on invited nodes'),
  ],
  "read another node's log, or stop its agent by claiming its name": [
    init('the second machine gets the key, address and current operators of the first'),
    dashboard("with 'disable_log_sharing', only the node itself shows its log"),
    agent('a name conflict is only logged when name resolution is disabled'),
  ],
  'start a [maintenance](../guides/maintenance.md), revive one on a node that knows it has ended, or retire a node':
    [
      maintenanceSignatures(
        'a member cannot drain or retire a node without the signature of an operator with that role',
      ),
      maintenanceRecords(
        'a replayed command does not revive maintenance that has ended, even after a restart',
      ),
    ],
  'start `tserf logs`, or take over one of its sessions': [
    logs("a member cannot read an app's logs without a signature, or by replaying a command"),
  ],
  'choose the image in a container deploy': [
    containers(
      'a target refuses a digest that does not match the tag, unless an operator chose it',
    ),
    signing(
      'a digest from the agent is signed as new only if the targets will compare it with the tag',
    ),
  ],

  'change the resource, version, content or targets of what you sign': [
    signing('an agent cannot change what is signed (%#)'),
    signing('an agent cannot redirect a rollback to a different version than the one named'),
  ],
  'hide a key in an invitation from the list that `tserf init -join` prints': [
    init('-join shows who gets which roles before it writes, and -dry-run stops there'),
  ],

  'sign outside its roles, even by adding a file to a push that it may sign': [
    verifyCommand('the options %s determine the verdict on a command for %s'),
    severalFiles('a directory needs the role for each file that is written, removed or previewed'),
  ],
  "link out of a release, except to the app's `links`": [
    releaseFiles('%s → %s is refused before anything is written'),
    releaseFiles('do not let the links in %j escape the release'),
    releaseFiles('are not filled through a link in them'),
  ],
  'set a hook, a port, a directory outside the release or the address of a check through `tserf.yaml`':
    [
      definition('cannot reach beyond its app with %j'),
      definition("the path %s stays on the app's port"),
    ],
  "mount another app's Docker volume, whatever paths its image declares": [
    containerArguments(
      "an image's VOLUME can neither choose its mount options nor another app's volume",
    ),
  ],
  'answer the health check of another app that tserf runs, by keeping a listener on its port': [
    appPorts(
      "another app's listener fails the health check, and stops a deploy before it installs",
    ),
  ],
  'crowd out the commands of other operators': [
    operators(
      'an evicted command counts as used, but no signer can crowd out the commands of others',
    ),
  ],
  'use `logs` or `deploy remove -delete-data` with only the deploy role': [
    logs('reading logs needs its own role, is audited, and names the nodes that fail'),
    removal("deleting an app's data and secrets requires confirmation and a separate role"),
  ],
  'use `tserf run` without the `run` role for that app, or take over or replay the command of another operator':
    [
      consoles('a command needs its own role, and a signature for its app, node and words'),
      consoles('a command belongs to its connection, ends with it, and cannot be replayed'),
    ],
  'start or commit a rollout after it has expired, even on a new node': [
    expiredSigners('an agent does not coordinate a backdated spec'),
    expiredSigners('a backdated spec is not stored, even for a resource that has none yet'),
    expiredSigners('a renewal counts only for its own spec, and only while its own key is valid'),
  ],
  'drain or retire a node after it has expired': [
    maintenanceSignatures('an expired key cannot drain or retire a node with a backdated command'),
  ],
  'change a node that knows of its removal or revocation, even with a backdated spec or a command signed in advance':
    [
      runbooks('the credentials on a stolen laptop are useless after its runbook'),
      runbooks('the credentials of a departing colleague are useless after their runbook'),
    ],
  'see a secret or a private file in a dry run': [
    severalFiles(
      'a directory of secrets is private, even after a rollback, and no dry run shows it',
    ),
    severalFiles('neither shows nor confirms the content of a file that is not world-readable'),
  ],

  "reach the agent's files and sockets, or the files, processes and socket files of another app that tserf runs":
    [apps("every attack fails in '%s'")],
  'start a process outside its sandbox through D-Bus, a setuid program or a file in its home directory':
    [
      apps("every attack fails in '%s'"),
      appEscapes(
        'an app cannot leave its sandbox by logging in with a key from its home directory',
      ),
    ],
  "write to another release, or to a release's inventory, from its build": [
    apps('a build can change neither another release nor the evidence about it'),
  ],
  'make a verification pass by killing it': [
    appEscapes('a verification whose comparison is killed does not pass'),
    appEscapes('a release whose hashing is killed is not installed'),
  ],
  "take other apps out of their pools by filling the node's tags with the names of its processes": [
    nodeServices("keeps other services in their pools if one app's processes overflow the tags"),
  ],
  'set unlimited waits, or block the agent for long with one `tserf.yaml`': [
    definition('cannot reach beyond its app with %j'),
    definition('that is full of %s does not stall the agent'),
  ],

  'read it, or become a recipient without your confirmation': [
    secrets('only confirmed nodes get a secret, even if they were offline'),
    runbooks('the disk of a compromised server is useless after its runbook'),
  ],
  'pass its key off as that of another known SSH host': [
    knownHosts('a signature from another machine, or for another node, cluster or key, is invalid'),
  ],
  'have it written to another path': [secret('a secret cannot be redirected to another path')],
  "get an app's secret from another node without a grant for its key that is newer than the secret":
    [appSecrets('a node shares a file key only under a valid grant that is newer than the value')],
  'give an app a value of its own, or the secret of another app, even by slipping it among the unchanged secrets that you sign':
    [
      appSecrets('a value that no operator set is refused, however often operators carry it over'),
      appSecrets('a new node ignores file keys that a hostile member fabricates'),
      appSecrets("another app's ciphertext is not stored, and its file key is not shared"),
    ],
  "make you sign an older version of an app's secrets, or drop one, as long as a confirmed node with the newest version responds":
    [secretCommands('an agent cannot make a command sign old, missing or other files')],
  'use an expired key to grant or change secrets on its own': [
    appSecrets('a node shares a file key only under a valid grant that is newer than the value'),
    secretCommands('an expired signer cannot add a secret to an app that the nodes know'),
  ],

  'send events, change tags, use `deploy`, `push` or `exec`, or get the gossip key': [
    access('is denied a request that needs %s (%#)'),
    debian('the tserf group controls the agent, and other users have read-only access'),
  ],
  'read the log, payloads, the output of a failed rollout, or a secret': [
    access('is denied a request that needs %s (%#)'),
    dashboard('a reader does not see the output of a failed step or reconciliation'),
    secrets(
      'a secret never appears in output or in other files, no matter which command prints it',
    ),
  ],
  'use up the connections or queries that operators need': [
    access('is rate-limited in a flood of queries, while a client with a token is not'),
    access('evicts only its own connections, even with temporary tokens that it creates'),
  ],

  "gain privileges from within the service, or control a unit other than Caddy that root hasn't [listed](../guides/service.md#reload-and-restart-other-services)":
    [
      debian('cannot become root through a setuid executable, or write to /usr'),
      debian('controls a service and reads its log once root has listed it'),
      debian('cannot change the allow list'),
    ],
  'make a `tserf` command that root runs load a plugin that it can write': [
    asRoot('init loads no plugin and no provider'),
    asRoot('%s refuses %s, and explains why'),
  ],

  'exceed [its permissions](../guides/access.md#tokens), even through a temporary token': [
    access('allows only the names in its permissions'),
    access('is denied a request that needs %s (%#)'),
    access('that is temporary expires and cannot renew itself'),
  ],
  'replace a signature': [declaredCalls('runs a signed request only with its signature')],
  "use up the agent's connections or queries": [
    access('has one limit for the queries and streams of all its connections'),
    access('evicts only its own connections, even with temporary tokens that it creates'),
  ],
  'stay connected after you remove it and reload': [
    access('that is removed by a reload loses its streams and the tokens that it created'),
  ],

  'read or change anything through the agent, even by DNS rebinding, or frame the dashboard': [
    httpService('websites do not reach an agent without a token'),
    browser('a page from another origin cannot read data, send commands or frame the dashboard'),
  ],
};

/** A list of what an attacker cannot do, with one claim per line. */
const claimList = /^\*\*Cannot:\*\*\n\n((?:- .*\n)+)/gm;

test('each "cannot" of the threat model is a list item and has a proof', () => {
  const page = read('docs/internals/threat-model.md');
  const claims = [...page.matchAll(claimList)]
    .flatMap(([, list = '']) => list.trimEnd().split('\n'))
    .map((item) => item.slice('- '.length));
  const proven = Object.keys(proofs).filter((claim) => proofs[claim]?.length);

  expect(claims).toEqual(proven);
  expect(page.replace(claimList, '')).not.toMatch(/\b(cannot|can['’]t|can not)\b/i);
});

test('each proof is a test that exists', () => {
  const missing = Object.values(proofs)
    .flat()
    .filter(({ file, title }) => !titlesIn(file).includes(title));

  expect(missing).toEqual([]);
});

/**
 * Returns the titles of `test(…)` and `test.each(…)(…)` calls, excluding `test.skip` and
 * `test.todo`.
 */
function titlesIn(file: string): string[] {
  return [...read(file).matchAll(/(?:\btest|\))\(\s*(['"])(.*?)\1,/g)].map(
    (match) => match[2] ?? '',
  );
}

function read(path: string): string {
  return readFileSync(join(root, path), 'utf8');
}
