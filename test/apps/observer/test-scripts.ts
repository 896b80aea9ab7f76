import { test } from 'vitest';
import { layoutNamed } from './layouts.ts';
import { Observer } from './observer.ts';
import { storyOf } from './story.ts';

/** Declares a test for each script of a layout. */
export function testScripts(layout: string): void {
  const { createSite, scripts } = layoutNamed(layout);
  for (const [name, episodes] of Object.entries(scripts))
    test(`${layout}: tserf tells the truth when ${name}`, async ({ expect, onTestFinished }) => {
      const observer = new Observer(createSite());
      const { timeline } = observer;
      onTestFinished(() => observer.close());
      await observer.start();

      for (const episode of episodes) {
        expect(timeline.episodes.at(-1)?.output?.exitCode, storyOf(timeline)).toBe(0);
        const startMs = Date.now();
        expect(await observer.play(episode), storyOf(timeline, startMs)).toEqual([]);
      }

      // A sequence that ended early has not tested what its name says.
      const { command, output, disturbance, fault } = timeline.episodes.at(-1) ?? {};
      expect(fault?.type, storyOf(timeline)).toBe(disturbance?.type);
      if (command?.type !== 'deploy') return;
      expect(output?.result, storyOf(timeline)).toBeDefined();
      if (command.flaw !== 'fails-late') return;
      const changed = output?.nodes.filter(({ state }) => state !== 'waiting');
      expect(changed?.length, storyOf(timeline)).toBeGreaterThan(1);
    });
}
