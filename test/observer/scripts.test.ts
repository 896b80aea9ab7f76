// @module-tag nightly
import { test } from 'vitest';
import { Observer } from './observer.ts';
import { scripts } from './scripts.ts';
import { layouts } from './site.ts';
import { storyOf } from './story.ts';

for (const [balancer, layout] of Object.entries(layouts))
  for (const [name, episodes] of Object.entries(scripts))
    test(`behind ${balancer}, tserf tells the truth when ${name}`, async ({
      expect,
      onTestFinished,
    }) => {
      const observer = new Observer(layout);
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
