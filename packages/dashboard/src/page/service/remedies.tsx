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
  const [rejected] = nodesInState('rejected', service);
  const [unknown] = nodesInState('unknown', service);
  const behind = nodesInState('drained', service).find((node) => isBehind(node, resource));
  const [drained] = unexplained('drained', service);
  const [inMaintenance] = unexplained('maintenance', service);
  const isDrainedByHand = drained !== undefined && !(resource && runningRollout(resource));
  const isUndeployed = service.state === 'undeployed';
  const isBroken = down || rejected || offline || unknown;
  const isStopped = nodesInState('stopped', service).length > 0;
  const isIdle = resource && (isUndeployed || isStopped);
  if (!(isBroken || behind || isDrainedByHand || inMaintenance || isIdle)) return null;
  return (
    <Section title="What to do">
      <ul class="remedies">
        {down && resource && <ReleaseRemedies service={service} resource={resource} node={down} />}
        {down && !resource?.kind.canRestart && <RepairRemedies service={service} node={down} />}
        {rejected && <BalancerRemedies service={service} node={rejected} />}
        {offline && <MissingNodeRemedies node={offline} />}
        {unknown && (
          <Remedy command="tserf handlers -all">
            Check that the agents and plugins that watch {service.name} are running:
          </Remedy>
        )}
        {behind && resource && (
          <Remedy command={kindCommand(resource.kind.command, ['status'], resource.name)}>
            See why {behind} has not caught up:
          </Remedy>
        )}
        {isDrainedByHand && (
          <Remedy command="tserf tags -delete=drain">
            If {drained} was drained manually, run this on it to resume traffic:
          </Remedy>
        )}
        {inMaintenance && <MaintenanceEnd node={inMaintenance} />}
        {resource && isStopped && (
          <Remedy command={kindCommand(resource.kind.command, ['start'], resource.name)}>
            Start it:
          </Remedy>
        )}
        {resource && isUndeployed && (
          <Remedy command={kindCommand(resource.kind.command, ['-help'])}>
            Roll out its first release:
          </Remedy>
        )}
      </ul>
    </Section>
  );
}

const isBehind = (node: string, resource: Resource | undefined) =>
  resource?.nodes.some(({ name, state }) => name === node && state === 'behind');

/** Suggestions for a server whose own check doesn't fail, but that a load balancer doesn't use. */
function BalancerRemedies({ service, node }: { service: Service; node: string }) {
  return (
    <>
      {service.state === 'outage' && (
        <li>
          <p>If the load balancer is not running, start it.</p>
        </li>
      )}
      <Remedy command="ss -ltn">
        If the load balancer cannot connect to {node}, check the firewall. Then run this on {node}{' '}
        to see whether {service.name} listens only on 127.0.0.1:
      </Remedy>
    </>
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
