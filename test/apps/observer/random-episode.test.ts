// @module-tag ci
import { isDeepStrictEqual } from 'node:util';
import { RandomSource } from '@tserf/simulator';
import { expect, test } from 'vitest';
import type { Episode } from './episode.ts';
import { type Model, modelOf } from './model.ts';
import { randomEpisode } from './random-episode.ts';
import { haproxyScripts } from './scripts.ts';

test.each(Object.entries(haproxyScripts))(
  'a random run can reach the case that %s',
  (_, episodes) => {
    for (const [index, { outcome: _outcome, via: _via, ...episode }] of episodes.entries()) {
      const model = afterSuccessOf(episodes.slice(0, index));
      expect(canBeDrawn(episode, model, `v${index + 1}`), JSON.stringify(episode)).toBe(true);
    }
  },
);

function afterSuccessOf(episodes: readonly Episode[]): Model {
  const span = { startMs: 0, endMs: 0 };
  const output = { ...span, exitCode: 0, nodes: [], message: '' };
  const first: Episode = { command: { type: 'deploy', version: 'v0' } };
  return modelOf({
    servers: ['web-1', 'web-2', 'web-3'],
    balancer: 'balancer',
    episodes: [first, ...episodes].map((episode) => ({
      ...episode,
      ...span,
      via: 'balancer',
      output,
    })),
  });
}

function canBeDrawn(episode: Episode, model: Model, version: string): boolean {
  const random = new RandomSource(1);
  for (let draws = 0; draws < 200_000; draws += 1) {
    const { via: _, ...drawn } = randomEpisode(random, model, version);
    if (isDeepStrictEqual(drawn, episode)) return true;
  }
  return false;
}
