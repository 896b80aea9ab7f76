import { afterAll, expect, test } from 'vitest';
import { layoutNamed } from './layouts.ts';
import { Observer } from './observer.ts';
import type { ScriptedEpisode } from './scripts.ts';
import { storyOf } from './story.ts';

/** Declares a test for each script of a layout. */
export function testScripts(layout: string): void {
  const { createSite, scripts, reusesSite } = layoutNamed(layout);
  let observer: Observer | undefined;
  const close = async () => {
    await observer?.close();
    observer = undefined;
  };
  afterAll(close);

  for (const [name, episodes] of Object.entries(scripts))
    test(`${layout}: tserf tells the truth when ${name}`, async ({ onTestFailed }) => {
      onTestFailed(close);
      if (observer === undefined) {
        observer = new Observer(createSite());
        await observer.start();
      }
      for (const episode of episodes) await play(observer, episode);
      if (!reusesSite) await close();
    });
}

async function play(observer: Observer, episode: ScriptedEpisode): Promise<void> {
  const { command, disturbance, outcome = 'success' } = episode;
  const startMs = Date.now();
  const violations = await observer.play(episode);
  const story = storyOf(observer.timeline, startMs);
  expect(violations, story).toEqual([]);

  // An episode that took another course has not tested what its script's name says.
  const { output, fault, cancel } = observer.timeline.episodes.at(-1) ?? {};
  expect(cancel ? 'cancel' : fault?.type, story).toBe(disturbance?.type);
  if (output !== undefined && outcome !== 'either')
    expect(output.exitCode === 0, story).toBe(outcome === 'success');
  if (command?.type !== 'deploy' || outcome === 'refusal') return;
  expect(output?.result, story).toBeDefined();
  if (command.flaw !== 'fails-late' || outcome === 'success') return;
  const changed = output?.nodes.filter(({ state }) => state !== 'waiting');
  expect(changed?.length, story).toBeGreaterThan(1);
}
