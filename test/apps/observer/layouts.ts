import type { RandomSource } from '@tserf/simulator';
import type { Episode } from './episode.ts';
import type { Model } from './model.ts';
import { ProcessSite } from './process-site.ts';
import { randomEpisode, randomSystemdEpisode } from './random-episode.ts';
import { caddyScripts, haproxyScripts, oneServerScripts, type Scripts } from './scripts.ts';
import type { Site } from './site.ts';
import { SystemdSite } from './systemd-site.ts';

interface Layout {
  readonly needs: readonly string[];
  createSite(): Site;
  readonly scripts: Scripts;
  /** Whether a script continues on the site of the previous one, because a new site takes long. */
  readonly reusesSite: boolean;
  randomEpisode(random: RandomSource, model: Model, version: string): Episode;
}

const layouts: Readonly<Record<string, Layout>> = {
  haproxy: {
    needs: ['needs/haproxy'],
    createSite: () => new ProcessSite(),
    scripts: haproxyScripts,
    reusesSite: false,
    randomEpisode,
  },
  caddy: {
    needs: ['needs/debian-servers', 'needs/machines'],
    createSite: () => new SystemdSite(['web-1', 'web-2', 'web-3'], 'web-3'),
    scripts: caddyScripts,
    reusesSite: true,
    randomEpisode: randomSystemdEpisode,
  },
  'one-server': {
    needs: ['needs/debian-servers'],
    createSite: () => new SystemdSite(['web-1'], 'web-1'),
    scripts: oneServerScripts,
    reusesSite: true,
    randomEpisode: randomSystemdEpisode,
  },
};

export function layoutNamed(name: string): Layout {
  const layout = layouts[name];
  if (layout !== undefined) return layout;
  throw new Error(`--layout takes one of: ${Object.keys(layouts).join(', ')}`);
}
