import { setTimeout as sleep } from 'node:timers/promises';
import { settlingLimitMs } from './checks/detection-times.ts';
import { unsettled } from './checks/results.ts';
import { violationsOf } from './checks/violations.ts';
import { resultInHistory, runCommand, untilAllAlive } from './cli.ts';
import { argumentsOf, type Episode, isRollout } from './episode.ts';
import { desiredOn, isSound, type Model, modelAfter, modelOf } from './model.ts';
import { Recorder } from './recorder.ts';
import type { Site } from './site.ts';
import { storyOf } from './story.ts';
import type { Output, PlayedEpisode, Timeline } from './timeline.ts';
import { provingOutageMs, settledForMs } from './timing.ts';

/**
 * Operates a real site, records what visitors see, and judges tserf by that. It knows nothing about
 * how tserf works: it uses only the CLI and HTTP.
 */
export class Observer {
  readonly #site: Site;
  readonly #recorder: Recorder;

  constructor(site: Site) {
    this.#site = site;
    this.#recorder = new Recorder(this.#site);
  }

  get timeline(): Timeline {
    return this.#recorder;
  }

  get agentLogs(): string {
    return this.#site.logs;
  }

  /** Starts the site, and deploys the good release `v0`. */
  async start(): Promise<void> {
    await this.#site.start();
    this.#recorder.start();
    await this.play({ command: { type: 'deploy', version: 'v0' } });
    if (!isSound(modelOf(this.timeline)))
      throw new Error(`the first deploy failed:\n${storyOf(this.timeline)}`);
  }

  /** Plays an episode, and returns all violations so far. */
  async play(episode: Episode): Promise<string[]> {
    const startMs = Date.now();
    const { balancer, servers } = this.#site;
    const { via = balancer } = episode;
    const acted = await this.#act(episode, via);
    const played = { ...episode, ...acted, via, startMs, endMs: Date.now() };
    await untilAllAlive([...new Set([balancer, ...servers])].map((node) => this.#site.agent(node)));
    this.#recorder.episodes.push(await this.#settle(played));
    return violationsOf(this.timeline);
  }

  async close(): Promise<void> {
    this.#recorder.stop();
    await this.#site.close();
  }

  /** Resolves once the command has exited and the disturbance is over. */
  async #act(
    episode: Episode,
    via: string,
  ): Promise<Pick<PlayedEpisode, 'output' | 'cancel' | 'fault'>> {
    const { command } = episode;
    const files = await this.#site.prepare(episode);
    const exited = new AbortController();
    const key = command?.type === 'deploy' ? this.#site.deployIdentity : this.#site.identity;
    const [disturbed, output] = await Promise.all([
      this.#disturb(episode, exited.signal),
      command &&
        this.#run(via, [...argumentsOf(command), ...files], key).finally(() => exited.abort()),
    ]);
    return { ...disturbed, output };
  }

  async #disturb(
    { disturbance, when }: Episode,
    exited: AbortSignal,
  ): Promise<Pick<PlayedEpisode, 'cancel' | 'fault'>> {
    if (disturbance === undefined || !(await this.#isDue(when, exited))) return {};
    if (disturbance.type === 'cancel')
      return { cancel: await this.#run(this.#site.balancer, ['deploy', 'cancel', 'shop']) };
    const startMs = Date.now();
    await this.#site.inject(disturbance);
    if (disturbance.endsAtExit) await this.#isDue({ afterMs: disturbance.forMs }, exited);
    else await sleep(disturbance.forMs);
    await this.#site.repair(disturbance);
    return { fault: { ...disturbance, startMs, endMs: Date.now() } };
  }

  /** Waits for a moment to come. Resolves to false if the command exits first. */
  async #isDue(when: Episode['when'], exited: AbortSignal): Promise<boolean> {
    if (when === undefined) return true;
    try {
      if (when.inHookOf) await this.#site.hookStarted(when.inHookOf, exited);
      await sleep(when.afterMs ?? 0, undefined, { signal: exited });
      return true;
    } catch (error) {
      if (exited.aborted) return false;
      throw error;
    }
  }

  /** Extends an episode until no rollout is running and the site matches the model. */
  async #settle(acted: PlayedEpisode): Promise<PlayedEpisode> {
    const before = modelOf(this.timeline);
    await sleep(Math.max(settledForMs, timeToShowFlawsMs(before, modelAfter(before, acted))));
    for (; ; await sleep(500)) {
      const isIdle = this.timeline.statuses.at(-1)?.isRollingOut === false;
      const output = await this.#finalOutput(acted);
      const played = { ...acted, output, endMs: await this.#recorder.flush() };
      const problems = unsettled(this.timeline, modelAfter(before, played), played.endMs);
      if (isIdle && problems.length === 0) return played;
      if (played.endMs - acted.endMs > settlingLimitMs) return played;
    }
  }

  async #finalOutput({ command, output, fault, via }: PlayedEpisode) {
    if (!isRollout(command) || !output || output.result || !fault?.nodes.includes(via))
      return output;
    return { ...output, result: await resultInHistory(this.#site.agent(via), output) };
  }

  #run(via: string, args: readonly string[], identity = this.#site.identity): Promise<Output> {
    return runCommand(this.#site.agent(via), identity, args);
  }
}

/** A bad release that has just been committed gets time to fail, and `status` to notice. */
function timeToShowFlawsMs(before: Model, after: Model): number {
  const node = [...after.versions.keys()].find(
    (each) => desiredOn(before, each) !== desiredOn(after, each),
  );
  const release = node === undefined ? undefined : after.releases.get(desiredOn(after, node) ?? '');
  return release?.flaw === undefined ? 0 : (release.worksForMs ?? 0) + provingOutageMs;
}
