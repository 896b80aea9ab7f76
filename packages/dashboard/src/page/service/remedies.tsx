import type { Resource, Service } from '../../api/schemas.js';
import {
  commandLine,
  kindCommand,
  literalPattern,
  systemctlStatus,
  toFlags,
} from '../format/commands.js';
import { hourMs } from '../format/words.js';
import { runningRollout } from '../model/rollouts.js';
import { nodesInState, resourceOf, unexplained } from '../model/services.js';
import { MaintenanceEnd, MissingNodeRemedies } from '../parts/remedies.js';
import { Ago, Remedy, Section } from '../parts/text.js';

/**
 * Suggests commands for a service's current state. If several nodes have the same problem, the
 * commands target the first one.
 */
export function Remedies({ service }: { service: Service }) {
  const resource = resourceOf(service);
  const [down] = nodesInState('down', service);
  const [offline] = nodesInState('offline', service);
  const [drained] = unexplained('drained', service);
  const [inMaintenance] = unexplained('maintenance', service);
  const isDrainedByHand = drained !== undefined && !(resource && runningRollout(resource));
  const isUndeployed = service.state === 'undeployed';
  if (!(down || offline || isDrainedByHand || inMaintenance || (resource && isUndeployed)))
    return null;
  return (
    <Section title="What to do">
      <ul class="remedies">
        {down && resource && <ReleaseRemedies service={service} resource={resource} node={down} />}
        {down && !resource?.kind.canRestart && <RepairRemedies service={service} node={down} />}
        {offline && <MissingNodeRemedies node={offline} />}
        {isDrainedByHand && (
          <Remedy command="tserf tags -delete=drain">
            If {drained} was drained manually, run this on it to resume traffic:
          </Remedy>
        )}
        {inMaintenance && <MaintenanceEnd node={inMaintenance} />}
        {resource && isUndeployed && (
          <Remedy command={kindCommand(resource.kind.command, ['-help'])}>
            Roll out its first release:
          </Remedy>
        )}
      </ul>
    </Section>
  );
}

/** Suggested commands for a failing service that tserf deploys. */
function ReleaseRemedies(props: { service: Service; resource: Resource; node: string }) {
  const { service, resource, node } = props;
  const { name, kind, spec } = resource;
  const isEverywhere = service.nodes.every(({ state }) => state === 'down');
  const to = isEverywhere ? [] : toFlags({ name: literalPattern(node) });
  const where = isEverywhere ? '' : ` on ${node}`;
  // Only treat a release as the likely cause if the problem started soon after it.
  const isSuspect = spec !== undefined && spec.at > service.sinceMs - hourMs;
  return (
    <>
      {kind.logsCommand && (
        <Remedy command={kindCommand(kind.logsCommand, to, name)}>Read its output{where}:</Remedy>
      )}
      {kind.canRestart && (
        <Remedy command={kindCommand(kind.command, ['restart', ...to], name)}>
          Restart it{where}:
        </Remedy>
      )}
      {isSuspect && spec.previous !== undefined && (
        <Remedy
          command={kindCommand(
            kind.command,
            ['rollback', ...toFlags(spec.to)],
            name,
            spec.previous,
          )}
        >
          {spec.version} was rolled out
          <Ago at={spec.at} />. If that is the cause, roll back:
        </Remedy>
      )}
    </>
  );
}

/** Suggested commands for a failing service that tserf monitors but doesn't deploy. */
function RepairRemedies({ service, node }: { service: Service; node: string }) {
  return (
    <>
      <Remedy command={systemctlStatus(service.name)}>
        If it runs as a systemd unit of the same name, run this on {node}:
      </Remedy>
      <Remedy command={commandLine('maintenance', ['-for=1h'], node)}>
        Drain {node} and silence its alerts during the repair:
      </Remedy>
    </>
  );
}
