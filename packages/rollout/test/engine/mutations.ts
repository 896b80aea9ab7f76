// Deliberate faults in the engine, each of which the simulation must find. `npm run mutate` tries them.

interface Mutation {
  readonly name: string;
  /** A file in `src/`, a piece of its code, and what replaces that wherever it occurs. */
  readonly edits: readonly (readonly [file: string, original: string, replacement: string])[];
  /** The invariant that it must be seen to violate. */
  readonly violates: string;
}

export const mutations: readonly Mutation[] = [
  {
    name: 'a rollout always allows downtime',
    edits: [['coordinator/plan.ts', 'plan.allowDowntime ?? false', 'true']],
    violates: 'the last serving node is taken',
  },
  {
    name: 'maintenance always allows downtime',
    edits: [
      [
        '../../agent/src/maintenance/clearance.ts',
        'this.#allowDowntime = allowDowntime',
        'this.#allowDowntime = true',
      ],
    ],
    violates: 'maintenance takes the last serving node',
  },
  {
    name: 'a lease leaves out the services',
    edits: [
      ['leases/keys.ts', ', ...services.map(serviceKey)]', ']'],
      [
        'executor/target.ts',
        'host.leases.holderOfToken(fencingToken, serviceKey(service))',
        'true',
      ],
    ],
    violates: 'two rollouts change one service',
  },
  {
    name: 'a commit needs no proof',
    edits: [
      ['protocol/authorize.ts', 'if (!isProven(', "if (claim.type !== 'commit' && !isProven("],
    ],
    violates: 'a failed rollout becomes the desired state',
  },
  {
    name: 'anti-entropy never starts',
    edits: [['engine/engine.ts', 'antiEntropy.start();', '']],
    violates: 'members disagree',
  },
  {
    name: 'the canary is ignored',
    edits: [['coordinator/plan.ts', 'canary: plan.canary', 'canary: 0']],
    violates: 'a bad version gets past its canary',
  },
  {
    name: 'the batch size is ignored',
    edits: [['coordinator/plan.ts', 'batchSize(plan, targetCount)', 'targetCount']],
    violates: 'more than a batch is out',
  },
  {
    name: 'no rollout starts',
    edits: [['coordinator/coordinator.ts', 'if (!isRolledOut(spec)) throw', 'if (true) throw']],
    violates: 'a deploy without faults fails',
  },
  {
    name: 'every silent node counts as a server',
    edits: [['coordinator/classify.ts', 'servers.has(name)', 'true']],
    violates: 'a node without the app prevents a rollout',
  },
  {
    name: 'silent nodes are dropped',
    edits: [
      ['coordinator/classify.ts', 'const mayHaveIt =', 'return undefined; const mayHaveIt ='],
      // Otherwise the roster would add them again.
      ['coordinator/roster.ts', 'nodesWithRelease(await this.#host.inventory(), service)', '[]'],
    ],
    violates: 'a server that is expected back is ignored',
  },
  {
    name: 'all members are expected back',
    edits: [
      [
        'host/expected-nodes.ts',
        'await host.inventory({ syncWith });',
        'await host.inventory({ syncWith }); for (const { name } of host.members()) if (!nodes.some((node) => node.name === name)) nodes.push({ name, isAlive: false, services: [] });',
      ],
    ],
    violates: 'the status of a plugin is not in sync',
  },
  {
    name: "a target doesn't name the service that its secrets restart",
    edits: [
      [
        'executor/target.ts',
        'host.resource(restartedOwner(host.kind, spec) ?? spec.resource)',
        'host.resource(spec.resource)',
      ],
    ],
    violates: 'the last serving node is taken',
  },
  {
    name: 'no node is blamed, and no round of reports is awaited',
    edits: [
      ['coordinator/plan.ts', 'nodes.filter(hasLapsed)', '[]'],
      ['coordinator/watch.ts', 'node.hasReportedSince(beganMs)', 'true'],
    ],
    violates: 'a rollout succeeds over a failing node',
  },
  {
    name: 'a revoked signer is ignored',
    edits: [['node-plan/activation.ts', '|| distrust.code ===', '|| true || distrust.code ===']],
    violates: 'a node installs an untrusted version',
  },
  {
    name: 'any newer version ends a stop',
    edits: [
      [
        'protocol/precedence.ts',
        'const startedMs = startedMsOf(spec);\n  if',
        'const startedMs = hasVersion(spec) ? spec.atMs : startedMsOf(spec);\n  if',
      ],
      // Otherwise the node would stay stopped, because its stop seems to be lost.
      ['node-plan/activation.ts', 'journal.wasStopped && !known', 'false && !known'],
    ],
    violates: 'a node starts despite a stop',
  },
];
