// markdown-it plugins that let pages written for GitHub work on the site.
import { existsSync } from 'node:fs';
import { join, posix, relative, sep } from 'node:path';
import { root } from '../../../tools/build/setup.mjs';
import { routes } from './pages.mjs';

/**
 * Resolves relative links from a page's location in the repository. A link to a file that is not a
 * page leads to `sourceUrl`; without one, it becomes text with the file's path as its tooltip.
 */
export function repositoryLinks(markdown, sourceUrl) {
  markdown.core.ruler.push('repository-links', ({ tokens, env }) => {
    const page = relative(root, env.realPath ?? env.path).replaceAll(sep, '/');
    const inline = tokens.flatMap((token) => token.children ?? []);
    for (const [index, token] of inline.entries()) {
      const href = token.attrGet('href');
      if (token.type !== 'link_open' || /^([a-z]+:|#)/.test(href)) continue;
      const [path, anchor] = href.split(/(?=#)/);
      const file = posix.join(posix.dirname(page), path);
      if (!existsSync(join(root, file))) throw new Error(`${page} has a dead link to ${href}`);
      const route = file === 'README.md' ? 'index.md' : routes.get(file);
      if (route !== undefined) {
        token.attrSet('href', `/${route}${anchor ?? ''}`);
      } else if (sourceUrl !== undefined) {
        token.attrSet('href', `${sourceUrl}/blob/main/${file}`);
      } else {
        const close = inline.slice(index).find(({ type }) => type === 'link_close');
        Object.assign(token, { type: 'span_open', tag: 'span', attrs: [['title', file]] });
        Object.assign(close, { type: 'span_close', tag: 'span' });
      }
    }
  });
}

/** Renders `mermaid` blocks with the component of the theme. */
export function diagrams(markdown) {
  const { fence } = markdown.renderer.rules;
  markdown.renderer.rules.fence = (tokens, index, ...rest) => {
    const { info, content } = tokens[index];
    if (info !== 'mermaid') return fence(tokens, index, ...rest);
    return `<Diagram source="${encodeURIComponent(content)}" />`;
  };
}

/** Keeps Vue from interpolating `{{ … }}` in inline code. */
export function inlineCode(markdown) {
  markdown.renderer.rules.code_inline = (tokens, index) =>
    `<code v-pre>${markdown.utils.escapeHtml(tokens[index].content)}</code>`;
}
