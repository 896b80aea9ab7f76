import { releaseName } from '../../api/phrases.js';
import type { Resource, Rollout, Spec } from '../../api/schemas.js';
import { kindCommand, toFlags } from '../format/commands.js';
import { count } from '../format/words.js';
import {
  brokenRollout,
  countOf,
  nounOf,
  participantCount,
  runningRollout,
  subjectOf,
} from '../model/rollouts.js';
import { Button } from '../parts/controls.js';
import { openDialog } from '../parts/dialog.js';

/**
 * The actions currently available for a resource. Each explains its effect and how to run it,
 * because a web page can't sign with the operator's key.
 */
export function Actions({ resource }: { resource: Resource }) {
  const { spec } = resource;
  const running = runningRollout(resource);
  const broken = brokenRollout(resource);
  return (
    <div class="buttons">
      {running?.pausedUntil !== undefined && (
        <Button onClick={() => explainPromotion(resource, running)}>Promote…</Button>
      )}
      {running && (
        <Button onClick={() => explainCancellation(resource, running)}>
          Cancel the {nounOf(running)}…
        </Button>
      )}
      {!running && resource.sync.stop && (
        <Button onClick={() => explainStart(resource)}>Start…</Button>
      )}
      {broken?.action === 'update' && (
        <Button onClick={() => explainRetry(resource, broken)}>Try {broken.version} again…</Button>
      )}
      {!running && spec?.previous !== undefined && (
        <Button onClick={() => explainRollback(resource, spec)}>
          Roll back to {spec.previous}…
        </Button>
      )}
    </div>
  );
}

/** Builds a command line that names the rollout, so that it can't affect a newer one. */
const controlCommand = (verb: string, { kind, name }: Resource, { id }: Rollout) =>
  kindCommand(kind.command, [verb, `-rollout=${id.slice(0, 8)}`], name);

function explainPromotion(resource: Resource, rollout: Rollout): void {
  const nodes = count(countOf(rollout, 'queued', 'preparing', 'waiting'));
  openDialog({
    title: `How to promote ${releaseName(resource.name, rollout.version)}`,
    text: `The canaries are checked again, then the release is rolled out to the remaining ${nodes}, a few at a time, which may restart services.`,
    command: controlCommand('promote', resource, rollout),
  });
}

function explainCancellation(resource: Resource, rollout: Rollout): void {
  const effects: Partial<Record<Rollout['action'], string>> = {
    restart: 'No more nodes will be restarted.',
    start: 'The nodes that have started are stopped again.',
  };
  const effect =
    effects[rollout.action] ??
    'Updated nodes then return to their previous version, which may restart services.';
  openDialog({
    title: `How to cancel the ${nounOf(rollout)} of ${subjectOf(resource.name, rollout)}`,
    text: `Running steps are stopped, except a migration. ${effect}`,
    command: controlCommand('cancel', resource, rollout),
  });
}

function explainStart({ name, kind }: Resource): void {
  openDialog({
    title: `How to start ${name}`,
    text: 'Each node starts the version that it should have.',
    command: kindCommand(kind.command, ['start'], name),
  });
}

function explainRollback(resource: Resource, { version, to, previous = '' }: Spec): void {
  const changing = resource.nodes.filter(
    (node) => node.state !== 'unknown' && node.desired === version && node.version !== previous,
  );
  const nodes = count(changing.length);
  const isStopped = resource.sync.stop !== undefined;
  const effect = isStopped
    ? `also starts ${resource.name}, which is stopped now`
    : `updates ${nodes}, a few at a time, and may restart services`;
  openDialog({
    title: `How to roll ${resource.name} back to ${previous}`,
    text: `This replaces ${version}, the last version whose rollout succeeded. The rollback ${effect}.`,
    command: kindCommand(
      resource.kind.command,
      ['rollback', ...(isStopped ? ['-start'] : []), ...toFlags(to)],
      resource.name,
      previous,
    ),
  });
}

/** Offers no command, because only the operator knows where the files of a failed version are. */
function explainRetry({ name, kind }: Resource, rollout: Rollout): void {
  const nodes = count(participantCount(rollout));
  openDialog({
    title: `How to try ${releaseName(name, rollout.version)} again`,
    text: `Repeat the “tserf ${kind.command}” command that ${rollout.by} ran, with the same files. It updates up to ${nodes}, a few at a time, and may restart services.`,
  });
}
