import type {
  Resource,
  RollbackRequest,
  Rollout,
  RolloutRequest,
  Spec,
} from '../../api/schemas.js';
import { request } from '../agent/request.js';
import { kindCommand, toFlags } from '../format/commands.js';
import { count } from '../format/words.js';
import { brokenRollout, participants, releaseName, runningRollout } from '../model/rollouts.js';
import { Button } from '../parts/controls.js';
import { openDialog } from '../parts/dialog.js';

/** What can be done with a resource now. Each button asks first. */
export function Actions({ resource }: { resource: Resource }) {
  const { spec } = resource;
  const running = runningRollout(resource);
  const broken = brokenRollout(resource);
  return (
    <div class="buttons">
      {running && <Button onClick={() => askToStop(resource, running)}>Stop the rollout…</Button>}
      {broken?.action === 'update' && broken.plan && (
        <Button onClick={() => askToRestart(resource, broken)}>Try {broken.version} again…</Button>
      )}
      {!running && spec?.previous !== undefined && (
        <Button onClick={() => askToRollBack(resource, spec)}>Roll back to {spec.previous}…</Button>
      )}
    </div>
  );
}

/** The request names the spec or rollout that the user has seen, so it cannot hit a newer one. */
const action = (label: string, path: string, body: RollbackRequest | RolloutRequest) =>
  ({
    needs: path === 'stop' ? path : 'rollouts',
    label,
    run: () => request(path, { body }),
  }) as const;

function askToStop(resource: Resource, { id, version }: Rollout): void {
  const { name, spec } = resource;
  const goesBack = spec !== undefined && spec.version !== version;
  openDialog({
    title: `Stop the rollout of ${releaseName(name, version)}?`,
    text: `Nodes finish their current step.${goesBack ? ` Those that have ${version} then return to ${spec.version}, which may restart services.` : ''}`,
    command: kindCommand(resource.kind.command, ['unlock'], name),
    action: action(goesBack ? 'Stop and roll back' : 'Stop the rollout', 'stop', {
      kind: resource.kind.plugin,
      resource: name,
      rollout: id,
    }),
  });
}

function askToRollBack(resource: Resource, { id, version, previous }: Spec): void {
  const changing = resource.nodes.filter(
    (node) => node.state !== 'unknown' && node.desired === version && node.version !== previous,
  );
  const nodes = count(changing.length);
  openDialog({
    title: `Roll ${resource.name} back to ${previous}?`,
    text: `This replaces ${version}, the last version whose rollout succeeded. It changes ${nodes}, a few at a time, and may restart services.`,
    command: kindCommand(resource.kind.command, ['rollback'], resource.name),
    action: action(`Roll back on ${nodes}`, 'rollback', {
      kind: resource.kind.plugin,
      resource: resource.name,
      spec: id,
    }),
  });
}

function askToRestart({ name, kind }: Resource, rollout: Rollout): void {
  const { id, version, to = {}, plan } = rollout;
  const nodes = count(participants(rollout).length);
  const limits = plan
    ? [`-canary=${plan.canary}`, `-batch=${plan.batch}`, `-max-failures=${plan.maxFailures}`]
    : [];
  const flags = [...toFlags(to), ...limits];
  openDialog({
    title: `Try ${releaseName(name, version)} again?`,
    text: (
      <>
        The same content is rolled out again to up to {nodes}, a few at a time, which may restart
        services. To do this in a terminal, add the arguments of the original rollout to this
        command:
      </>
    ),
    command: kindCommand(kind.command, flags),
    action: action(`Roll out to ${nodes}`, 'restart', {
      kind: kind.plugin,
      resource: name,
      rollout: id,
    }),
  });
}
