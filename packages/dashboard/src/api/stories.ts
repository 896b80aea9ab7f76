import { capitalize, count, listParts, releaseName } from './phrases.js';
import type { Entry } from './schemas.js';

type Mark =
  | 'hollow'
  | 'up'
  | 'failed'
  | 'problem'
  | 'outage'
  | 'plugin'
  | 'updating'
  | 'done'
  | 'event'
  | 'query';

/** An entry's mark, followed by the parts of its description, each a string or a list of nodes. */
type Story = readonly [Mark, ...(string | readonly string[])[]];

export function storyOf(entry: Entry): Story {
  const { kind, type, name, nodes } = entry;
  if (type === 'dropped')
    return ['hollow', 'Some events were not recorded because there were too many'];
  if (kind === 'release') return releaseStory(entry);
  if (kind === 'plugin') return pluginStory(entry);
  if (kind !== 'node') return [kind, `${capitalize(kind)} “${name}” ${type}`];
  switch (type) {
    case 'started':
      return ['up', 'The agent on ', nodes, ' started'];
    case 'returned':
      return ['up', nodes, ' came back'];
    case 'failed':
      return ['failed', nodes, ' failed'];
    case 'left':
      return ['hollow', nodes, ' left'];
    case 'removed':
      return ['hollow', nodes, ` ${nodes.length === 1 ? 'was' : 'were'} removed from the list`];
    case 'tags':
      return ['up', nodes, ' changed tags'];
    case 'down':
      return ['problem', `${name} went down on `, nodes];
    case 'up':
      return ['up', `${name} is up again on `, nodes];
    case 'outage':
      return ['outage', `The outage of ${name} began`];
    case 'outage-ended':
      return ['up', `The outage of ${name} ended`];
    case 'warning':
      return ['problem', 'Warning on ', nodes, ` (${name})`];
    case 'resolved':
      return ['up', 'Resolved: warning on ', nodes, ` (${name})`];
    default:
      return ['up', nodes, ` ${type}`];
  }
}

function pluginStory({ type, name, title, nodes }: Entry): Story {
  const mark = type === 'error' ? 'failed' : type === 'warning' ? 'problem' : 'plugin';
  const text = `${name}: ${title}`;
  if (nodes.length === 0) return [mark, text];
  // If the title names the only node, link it there instead of repeating it.
  const words = text.split(' ');
  const at = nodes.length === 1 ? words.lastIndexOf(nodes[0] ?? '') : -1;
  if (at === -1) return [mark, `${text} (`, nodes, ')'];
  return [
    mark,
    [...words.slice(0, at), ''].join(' '),
    nodes,
    ['', ...words.slice(at + 1)].join(' '),
  ];
}

function releaseStory(entry: Entry): Story {
  const { type, name = '', version, action = 'update', nodes, nodeCount = nodes.length } = entry;
  const actions = {
    update: 'Rollout of',
    rollback: 'Rollback to',
    restart: 'Restart of',
    start: 'Start of',
    stop: 'Stop of',
    reconcile: 'Reconciliation to',
    forget: 'Forgetting',
    remove: 'Removal of',
    purge: 'Removal and data deletion of',
    unknown: 'Change of',
  };
  const hasVersion = ['update', 'rollback', 'reconcile'].includes(action);
  const subject = releaseName(name, hasVersion ? version : '');
  const what = entry.title === undefined ? `${actions[action]} ${subject}` : `"${entry.title}"`;
  if (type === 'started') return ['updating', `${what} started`];
  if (type === 'unknown') return ['problem', `${what} ended with an unknown result`];
  if (type === 'interrupted') return ['problem', `${what} was interrupted`];
  if (type === 'incomplete') return ['problem', `${what} is incomplete`];
  if (type === 'canceled') return ['hollow', `${what} was canceled`];
  if (['reconcile', 'remove', 'purge'].includes(action))
    return [type === 'failed' ? 'problem' : 'done', `${what} ${type} on `, nodes];
  if (type === 'failed') return ['problem', `${what} failed`];
  return ['done', `${what} succeeded`, nodeCount > 0 ? ` on ${count(nodeCount)}` : ''];
}

/** Describes an entry as plain text. */
export function entryText(entry: Entry): string {
  const [, ...parts] = storyOf(entry);
  return parts.flatMap((part) => (typeof part === 'string' ? part : listParts(part))).join('');
}
