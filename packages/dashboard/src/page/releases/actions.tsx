import type { App, RollbackRequest, Rollout, RolloutRequest, Spec } from '../../api/schemas.js';
import { request } from '../agent/request.js';
import { commandLine, toFlags } from '../format/commands.js';
import { count } from '../format/words.js';
import { brokenRollout, participants, releaseName, runningRollout } from '../model/rollouts.js';
import { Button } from '../parts/controls.js';
import { openDialog } from '../parts/dialog.js';

/** What can be done with an app now. Each button asks first. */
export function Actions({ app }: { app: App }) {
  const { spec } = app;
  const running = runningRollout(app);
  const broken = brokenRollout(app);
  return (
    <div class="buttons">
      {running && <Button onClick={() => askToStop(app, running)}>Stop the rollout…</Button>}
      {broken?.action === 'update' && broken.plan && (
        <Button onClick={() => askToRestart(app, broken)}>Try {broken.version} again…</Button>
      )}
      {!running && spec?.previous !== undefined && (
        <Button onClick={() => askToRollBack(app, spec)}>Roll back to {spec.previous}…</Button>
      )}
    </div>
  );
}

const commandOf = ({ kind }: App) => (kind === 'app' ? 'deploy' : 'push');

/** The request names the spec or rollout that the user has seen, so it cannot hit a newer one. */
const action = (label: string, path: string, body: RollbackRequest | RolloutRequest) =>
  ({
    needs: path === 'stop' ? path : 'rollouts',
    label,
    run: () => request(path, { body }),
  }) as const;

function askToStop(app: App, { id, version }: Rollout): void {
  const { name, spec } = app;
  const goesBack = spec !== undefined && spec.version !== version;
  openDialog({
    title: `Stop the rollout of ${releaseName(name, version)}?`,
    text: `Nodes finish their current step.${goesBack ? ` Those that have ${version} then return to ${spec.version}, and restart their service.` : ''}`,
    command: commandLine(`${commandOf(app)} unlock`, [], name),
    action: action(goesBack ? 'Stop and roll back' : 'Stop the rollout', 'stop', {
      app: name,
      rollout: id,
    }),
  });
}

function askToRollBack(app: App, { id, version, previous }: Spec): void {
  const changing = app.nodes.filter(
    (node) => node.state !== 'unknown' && node.desired === version && node.version !== previous,
  );
  const nodes = count(changing.length);
  openDialog({
    title: `Roll ${app.name} back to ${previous}?`,
    text: `This replaces ${version}, the last version whose rollout succeeded. The service restarts on ${nodes}, a few at a time.`,
    command: commandLine(`${commandOf(app)} rollback`, [], app.name),
    action: action(`Roll back on ${nodes}`, 'rollback', { app: app.name, spec: id }),
  });
}

function askToRestart({ name, kind }: App, rollout: Rollout): void {
  const { id, version, to = {}, plan } = rollout;
  const nodes = count(participants(rollout).length);
  const limits = plan
    ? [`-canary=${plan.canary}`, `-batch=${plan.batch}`, `-max-failures=${plan.maxFailures}`]
    : [];
  const flags = [...toFlags(to), ...limits];
  openDialog({
    title: `Try ${releaseName(name, version)} again?`,
    text: `The same content is rolled out once more. The service restarts on up to ${nodes}, a few at a time.`,
    command:
      kind === 'app'
        ? commandLine('deploy', [...flags, '-artifact=FILE'], name, version)
        : commandLine('push', [...flags, `-path=${name}`], 'FILE'),
    action: action(`${kind === 'app' ? 'Deploy on' : 'Push to'} ${nodes}`, 'restart', {
      app: name,
      rollout: id,
    }),
  });
}
