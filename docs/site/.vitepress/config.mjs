// The site is built from the Markdown files of the repository, where they are.
import { join } from 'node:path';
import { slug } from 'github-slugger';
import { defineConfig } from 'vitepress';
import { root } from '../../../tools/build/setup.mjs';
import { projectUrl } from '../../../tools/release/project-url.mjs';
import { diagrams, inlineCode, repositoryLinks } from './markdown.mjs';
import { excluded, routes } from './pages.mjs';
import { sidebar } from './sidebar.mjs';

/** Set by the workflow that publishes the site. Until then, the project's URL may not exist. */
const publishedPath = process.env['PAGES_BASE_PATH'];
const sourceUrl = publishedPath === undefined ? undefined : projectUrl;
const base = `${publishedPath ?? ''}/`;
const siteDir = join(root, 'docs/site');

export default defineConfig({
  title: 'tserf',
  description: 'Cluster membership, failure detection, events and deploys over gossip, for Node.js',
  lang: 'en-US',
  base,
  head: [['link', { rel: 'icon', href: `${base}icon.svg` }]],
  srcDir: root,
  srcExclude: excluded,
  outDir: join(siteDir, 'dist'),
  cacheDir: join(siteDir, 'node_modules/.vitepress'),
  rewrites: (file) => routes.get(file) ?? file,
  ignoreDeadLinks: 'localhostLinks',
  markdown: {
    // The same anchors as on GitHub, and no syntax that GitHub lacks.
    anchor: { slugify: slug },
    languageAlias: { hex: 'ini' },
    attrs: { disable: true },
    config: (markdown) => markdown.use(repositoryLinks, sourceUrl).use(diagrams).use(inlineCode),
  },
  vite: {
    publicDir: join(siteDir, 'public'),
    // Mermaid and the search index are large, and load on demand.
    build: { chunkSizeWarningLimit: 5_000 },
    plugins: [resolveVue()],
  },
  themeConfig: {
    logo: '/icon.svg',
    nav: ['Guides', 'Plugins', 'Reference', 'Internals'].map((text) => ({
      text,
      link: `/${text.toLowerCase()}/`,
      activeMatch: `^/${text.toLowerCase()}/`,
    })),
    sidebar,
    outline: [2, 3],
    search: { provider: 'local', options: { miniSearch: { searchOptions: { boostDocument } } } },
    socialLinks: sourceUrl === undefined ? undefined : [{ icon: 'github', link: sourceUrl }],
  },
});

/** Pages are compiled to modules that import Vue, which is installed only in this directory. */
function resolveVue() {
  const importer = join(siteDir, 'package.json');
  return {
    name: 'resolve-vue',
    enforce: 'pre',
    resolveId(id, from, { ssr }) {
      if (from === importer || !/^vue(\/|$)/.test(id)) return undefined;
      // The server bundle runs in this directory, where Node.js finds Vue.
      return ssr ? { id, external: true } : this.resolve(id, importer);
    },
  };
}

/** Ranks the API and the internals below the pages that most readers are looking for. */
function boostDocument(url) {
  return /\/(api|internals)\//.test(url) ? 0.2 : 1;
}
