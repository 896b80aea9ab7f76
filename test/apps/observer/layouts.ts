import { Haproxy } from '../../harness/haproxy.ts';
import type { Episode } from './episode.ts';
import { OneServer, onOneServer } from './one-server.ts';
import { createCaddy, ProcessSite } from './process-site.ts';
import { oneServerScripts, type Scripts, scripts } from './scripts.ts';
import type { Site } from './site.ts';

interface Layout {
  createSite(): Site;
  readonly scripts: Scripts;
  /** Turns a random episode into one that is possible on this site. */
  adapt?(episode: Episode): Episode;
}

const layouts: Readonly<Record<string, Layout>> = {
  haproxy: { createSite: () => new ProcessSite((dir) => new Haproxy(dir)), scripts },
  caddy: { createSite: () => new ProcessSite(createCaddy), scripts },
  'one-server': {
    createSite: () => new OneServer(),
    scripts: oneServerScripts,
    adapt: onOneServer,
  },
};

export function layoutNamed(name: string): Layout {
  const layout = layouts[name];
  if (layout !== undefined) return layout;
  throw new Error(`--layout takes one of: ${Object.keys(layouts).join(', ')}`);
}
