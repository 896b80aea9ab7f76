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
import {
  brokenRollout,
  countOf,
  hasVersion,
  nounOf,
  participantCount,
  releaseName,
  runningRollout,
  subjectOf,
} from '../model/rollouts.js';
import { Button } from '../parts/controls.js';
import { openDialog } from '../parts/dialog.js';

/** The actions currently available for a resource. Each asks for confirmation. */
export function Actions({ resource }: { resource: Resource }) {
  const { spec } = resource;
  const running = runningRollout(resource);
  const broken = brokenRollout(resource);
  return (
    <div class="buttons">
      {running?.pausedUntil !== undefined && (
        <Button onClick={() => askToPromote(resource, running)}>Promote…</Button>
      )}
      {running && (
        <Button onClick={() => askToCancel(resource, running)}>
          Cancel the {nounOf(running)}…
        </Button>
      )}
      {broken?.action === 'update' && broken.plan && (
        <Button onClick={() => askToRestart(resource, broken)}>Try {broken.version} again…</Button>
      )}
      {!running && spec?.previous !== undefined && (
        <Button onClick={() => askToRollBack(resource, spec)}>Roll back to {spec.previous}…</Button>
      )}
    </div>
  );
}

/**
 * Creates an action. Its request identifies the spec or rollout that the user saw, so it can't
 * affect a newer one.
 */
const action = (label: string, path: string, body: RollbackRequest | RolloutRequest) =>
  ({
    needs: 'rollouts',
    label,
    run: () => request(path, { body }),
  }) as const;

/** Builds the equivalent command line, which also identifies a specific rollout. */
const controlCommand = (verb: string, { kind, name }: Resource, { id }: Rollout) =>
  kindCommand(kind.command, [verb, `-rollout=${id.slice(0, 8)}`], name);

function askToPromote(resource: Resource, rollout: Rollout): void {
  const { name, kind } = resource;
  const nodes = count(countOf(rollout, 'queued', 'preparing', 'waiting'));
  openDialog({
    title: `Promote ${releaseName(name, rollout.version)}?`,
    text: `The canaries are checked again, then the release is rolled out to the remaining ${nodes}, a few at a time, which may restart services.`,
    command: controlCommand('promote', resource, rollout),
    action: action(`Roll out to ${nodes}`, 'promote', {
      kind: kind.plugin,
      resource: name,
      rollout: rollout.id,
    }),
  });
}

function askToCancel(resource: Resource, rollout: Rollout): void {
  const { name, kind } = resource;
  const effects: Partial<Record<Rollout['action'], string>> = {
    restart: 'No more nodes will be restarted.',
    start: 'The nodes that have started are stopped again.',
  };
  const effect =
    effects[rollout.action] ??
    'Updated nodes then return to their previous version, which may restart services.';
  const label = hasVersion(rollout) ? 'Cancel and roll back' : `Cancel the ${rollout.action}`;
  openDialog({
    title: `Cancel the ${nounOf(rollout)} of ${subjectOf(name, rollout)}?`,
    text: `Running steps are stopped, except a migration. ${effect}`,
    command: controlCommand('cancel', resource, rollout),
    action: action(label, 'cancel', {
      kind: kind.plugin,
      resource: name,
      rollout: rollout.id,
    }),
  });
}

function askToRollBack(resource: Resource, { id, version, to, previous = '' }: Spec): void {
  const changing = resource.nodes.filter(
    (node) => node.state !== 'unknown' && node.desired === version && node.version !== previous,
  );
  const nodes = count(changing.length);
  openDialog({
    title: `Roll ${resource.name} back to ${previous}?`,
    text: `This replaces ${version}, the last version whose rollout succeeded. The rollback updates ${nodes}, a few at a time, and may restart services.`,
    command: kindCommand(
      resource.kind.command,
      ['rollback', ...toFlags(to)],
      resource.name,
      previous,
    ),
    action: action(`Roll back on ${nodes}`, 'rollback', {
      kind: resource.kind.plugin,
      resource: resource.name,
      spec: id,
    }),
  });
}

function askToRestart({ name, kind }: Resource, rollout: Rollout): void {
  const { id, version, to = {}, plan } = rollout;
  const nodes = count(participantCount(rollout));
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
