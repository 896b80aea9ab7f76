import { existsSync } from 'node:fs';
import { readFile, realpath, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { KeptFiles } from '@tserf/agent/experimental';
import { replaceFile, z } from '@tserf/agent/plugin';
import { CommandError } from '@tserf/command';
import { systemConfigDir } from '@tserf/command/signing';
import { errorText, pause, readJson } from '@tserf/core/internal';
import { asUser, findServiceUser, type ServiceUser } from '../init/service-user.js';
import {
  type AgentState,
  handlerProblem,
  healthProblem,
  peerProblem,
  siteMistake,
} from './agent-health.js';
import { readBaseline, reloadAgent, restartAgent, waitForAgent } from './agent-service.js';
import { changeFiles, inverseOf, keepForeignFiles } from './config-dir.js';
import {
  hasDockerGroup,
  isInDockerGroup,
  joinDockerGroup,
  leaveDockerGroup,
  startDockerGroupRecord,
} from './docker-group.js';
import { asAgent, attempt, isActive, packagedTserf, run } from './programs.js';
import {
  isSettingsFile,
  noDockerGroupText,
  type Report,
  type Request,
  records,
} from './protocol.js';
import { agentExecutable, allowSelfManagement, selfManagedConfig } from './self-managed.js';
import { enableAgent, restoreCaddyDropIn, startCaddy } from './units.js';
import { UndecidedError, type WaitOptions } from './verdict.js';

type Say = (progress: string) => void;

/** After a reload, the status may show a balancer's previous sites for up to six seconds. */
const staleSitesMs = 7_000;

/** Applies a request to this server, which has the package, and waits for a healthy agent. */
export async function configure(request: Request, say: Say): Promise<Report> {
  const { init, write, remove, admit, needsPeer, timeoutMs } = request;
  const user = findServiceUser();
  if (user === undefined) throw new CommandError('there is no user tserf: reinstall the package');
  if (request.joinsDockerGroup && !hasDockerGroup()) throw new CommandError(noDockerGroupText);
  if (admit !== undefined) run(['usermod', '--append', '--groups=tserf', '--', admit]);
  await startDockerGroupRecord();
  enableAgent();
  const wereRunning = isActive('tserf') && (!request.usesCaddy || isActive('caddy'));
  if (request.usesCaddy) startCaddy();
  if (request.restoresCaddyDropIn) restoreCaddyDropIn();
  if (init !== undefined) {
    await markUnfinished();
    const bind = init.bind === undefined ? [] : [`-bind=${init.bind}`];
    const { stderr } = run([packagedTserf, 'init', '-join', ...bind], init.invitation);
    if (stderr !== '') say(stderr);
  }
  if (write.length + remove.length > 0 || changesService(request) || existsSync(records.unfinished))
    await changeConfiguration(request, user, say);
  else if (!wereRunning) {
    run(['systemctl', 'start', 'tserf']);
    await waitForPlugins(undefined, { timeoutMs, say });
  }

  if (init !== undefined && needsPeer) say('waiting for the other members');
  const state = await waitForAgent(
    (now) => healthProblem(now, undefined) ?? (needsPeer ? peerProblem(now) : undefined),
    { timeoutMs, say },
  );
  return reportOf(state, user);
}

/** Whether the agent is to start in another way, so that it needs a restart. */
function changesService(request: Request): boolean {
  const { becomesSelfManaged, joinsDockerGroup, leavesDockerGroup = false } = request;
  return becomesSelfManaged || joinsDockerGroup || leavesDockerGroup;
}

/** Waits until the plugins run after a start or a reload, and the status has their sites. */
async function waitForPlugins(before: AgentState | undefined, wait: WaitOptions): Promise<void> {
  const { handlers } = await waitForAgent(handlerProblem, wait);
  const hasCaddy = handlers.some(({ plugin, state }) => plugin === 'caddy' && state !== 'inactive');
  if (!hasCaddy && (before?.sites.size ?? 0) === 0) return;
  wait.say('checking the sites');
  await pause(staleSitesMs);
}

/**
 * Changes the files, and undoes that if the agent fails with them. They are checked in
 * place, because they may refer to each other by path, but before the agent reads them.
 */
async function changeConfiguration(request: Request, user: ServiceUser, say: Say): Promise<void> {
  const { remove, becomesSelfManaged, timeoutMs } = request;
  const wait = { timeoutMs, say };
  const write = [...request.write];
  // An existing file may have been edited by hand.
  if (becomesSelfManaged && !existsSync(join(systemConfigDir, selfManagedConfig.name)))
    write.push(selfManagedConfig);
  const names = request.write.map(({ name }) => name);
  const wasUnfinished = existsSync(records.unfinished);
  // A reload doesn't load a plugin's code again.
  const mustRestart = wasUnfinished || changesService(request) || !names.every(isSettingsFile);
  const addsGroup = request.joinsDockerGroup && !isInDockerGroup();
  const removesGroup = request.leavesDockerGroup && isInDockerGroup();
  const before = await readBaseline();
  const activate = async () => {
    if (request.init === undefined) say(`${await reloadAgent(mustRestart)} the agent`);
    else restartAgent();
    await waitForPlugins(before, wait);
  };

  const inverse = await inverseOf({ write, remove }, user);
  const kept = new KeptFiles({ dir: records.copies }, say);
  await keepForeignFiles({ write, remove }, user, kept);
  const recorded = await recordedFiles();
  await markUnfinished();
  await recordFiles([...recorded, ...names]);
  let hasAgentSeenIt = false;
  try {
    say('checking the configuration');
    await changeFiles({ write, remove }, user);
    checkConfiguration();
    if (becomesSelfManaged) await allowSelfManagement(user, kept);
    if (addsGroup) await joinDockerGroup();
    if (request.leavesDockerGroup) await leaveDockerGroup();
    hasAgentSeenIt = true;
    await activate();
    const { node, sites } = await waitForAgent((now) => {
      const mistake = siteMistake(now, before);
      if (mistake !== undefined) throw new CommandError(mistake);
      return healthProblem(now, before);
    }, wait);
    for (const url of before?.sites.keys() ?? [])
      if (!sites.has(url)) say(`${url} is no longer one of its sites`);
    // This signs the key for secrets, which belongs to the node's name.
    if (wasUnfinished || node !== before?.node) run([packagedTserf, 'init']);
  } catch (cause) {
    if (write.length + remove.length === 0) throw cause;
    if (cause instanceof UndecidedError)
      throw new CommandError(`${cause.message}\nThe server keeps the new configuration.`, {
        cause,
      });
    say('restoring the previous configuration');
    try {
      if (addsGroup) await leaveDockerGroup();
      if (removesGroup) await joinDockerGroup();
      await changeFiles(inverse, user);
      await recordFiles(recorded);
      if (hasAgentSeenIt) {
        await activate();
        await waitForAgent((now) => healthProblem(now, before), wait);
      }
    } catch (error) {
      const text = `${errorText(cause)}\nReturning to the previous configuration failed too: ${errorText(error)}`;
      throw new CommandError(text, { cause });
    }
    if (!wasUnfinished) await rm(records.unfinished);
    throw new CommandError(`${errorText(cause)}\nThe server keeps its previous configuration.`, {
      cause,
    });
  }
  await recordFiles([...recorded, ...names].filter((name) => !remove.includes(name)));
  await rm(records.unfinished);
}

function checkConfiguration(): void {
  const { isOk, stdout, stderr } = attempt(
    asAgent(agentExecutable(), 'config', 'check', systemConfigDir),
  );
  if (!isOk) throw new CommandError(`the configuration is invalid:\n${stderr || stdout}`);
}

const markUnfinished = () => replaceFile(records.unfinished, '', 0o644);

async function recordedFiles(): Promise<string[]> {
  if (!existsSync(records.files)) return [];
  return (await readFile(records.files, 'utf8')).split('\n').filter(Boolean);
}

function recordFiles(names: readonly string[]): Promise<void> {
  return replaceFile(records.files, [...new Set(names)].map((name) => `${name}\n`).join(''), 0o644);
}

async function reportOf(state: AgentState, user: ServiceUser): Promise<Report> {
  const { node, members, services } = state;
  const handlers = state.handlers.filter((handler) => handler.state !== 'inactive');
  const plugins = handlers.flatMap(({ plugin }) => plugin ?? []);
  const warnings = handlers.flatMap(({ name, problem }) => (problem ? `${name}: ${problem}` : []));
  const executable = await asUser(user, () => realpath(agentExecutable()));
  if (executable !== packagedTserf)
    warnings.push(
      `the agent runs ${executable}, not the package (upgrade it with "tserf deploy tserf")`,
    );
  // A node installs no release while it lacks a secret.
  const idle = [...services.keys()].filter((name) => services.get(name) !== 'serving');
  const mayNeedGrant = members.length > 1 && plugins.includes('deploy');
  return {
    node,
    members: members.map(({ name, address, port }) => ({ name, address, port })),
    plugins,
    lacksSecrets: mayNeedGrant ? idle.filter((app) => lacksSecrets(node, app)) : [],
    warnings,
    unreadableState: [...(state.unreadableState ?? [])],
  };
}

const secretListSchema = z.object({ missing_on: z.array(z.object({ node: z.string() })) });

/** The command prints no list for a service that is not an app. */
function lacksSecrets(node: string, app: string): boolean {
  const { stdout } = attempt(asAgent(packagedTserf, 'secret', 'list', '-format=json', '--', app));
  return readJson(secretListSchema, stdout)?.missing_on.some((each) => each.node === node) === true;
}
