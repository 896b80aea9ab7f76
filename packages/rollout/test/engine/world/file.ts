import type { ManagedResource } from '../../../src/host/managed-resource.js';
import type { VersionSpec } from '../../../src/protocol/spec.js';
import type { Agent } from './agent.js';
import type { Activation } from './monitor.js';
import type { Service } from './service.js';

/** A configuration file whose change restarts the service. */
export function fileResource(service: Service, agent: Agent): ManagedResource {
  const { machine } = service;
  const { monitor } = machine.world;
  const content = agent.contentOf('files');

  async function write(spec: VersionSpec | undefined, direction: Activation['direction']) {
    monitor.activating(service, { plugin: 'files', spec, direction, way: 'in place' });
    await service.interrupt(agent);
    service.install('files', spec?.version);
  }

  return {
    service: service.name,
    drainMs: machine.world.drainMsOf(service.name),
    health: service.health('files'),
    refuses: async () => machine.refusal ?? service.refusals.files,
    async prepare(spec, step) {
      monitor.fetching(service, spec);
      await content.fetch(spec);
      step.signal.throwIfAborted();
    },
    activate: (spec) => write(spec, 'forward'),
    restore: (spec) => write(spec, 'back'),
    start: (_, step) => service.runStartCommand(agent, 'files', step),
    prune: async (specs) => content.prune(specs),
    find: async () => undefined,
    difference: async () => (service.isChangedByHand ? 'changed by hand' : undefined),
    preview: async (spec) => service.preview('files', spec),
  };
}
