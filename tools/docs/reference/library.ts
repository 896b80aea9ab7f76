import { labelLimits } from '../../../packages/core/src/cluster/calls/call-metrics.ts';
import {
  callerLimits,
  responderLimits,
  streamWindowBytes,
} from '../../../packages/core/src/cluster/calls/limits.ts';
import { serfDefaults } from '../../../packages/core/src/serf/options.ts';
import { callLimitBytes, traceLimitBytes } from '../../../packages/core/src/wire/call-messages.ts';
import { count, type Sections, size, table } from './markdown.ts';

export function librarySections(): Sections {
  const { open, waiting } = callerLimits;
  const rows = [
    [
      "A request, with its name. It can't be a stream",
      `${count(callLimitBytes)} bytes`,
      '`REFUSED`',
    ],
    ['A response, or an item', size(serfDefaults.queryResponseStreamLimit), '`REMOTE_ERROR`'],
    [
      'Requests in progress, including open streams',
      `${count(open.calls)}, and ${size(open.bytes)}`,
      'The next ones wait, in order, until their timeout',
    ],
    ['Requests that wait', `${count(waiting.calls)}, and ${size(waiting.bytes)}`, '`REFUSED`'],
    [
      'Responses on their way',
      size(responderLimits.unacknowledgedBytes),
      `The next responders are called later. Beyond ${size(responderLimits.backlogBytes)}, those already running fail with \`REMOTE_ERROR\``,
    ],
    [
      "Items that a stream has produced and its loop hasn't read",
      `${size(streamWindowBytes.least)} at first, and up to ${size(streamWindowBytes.most)}`,
      'The responder waits',
    ],
    ["A trace's headers, with its baggage", size(traceLimitBytes), 'Only `traceparent` is sent'],
    [
      "Labels in a node's metrics, for sent and for received requests",
      `${labelLimits.names} names of up to ${labelLimits.length} characters, and ${labelLimits.errors} pairs of a name and an error code`,
      'The rest are counted as `(other)`',
    ],
  ];
  return { limits: table(['What', 'Limit', 'Beyond it'], rows) };
}
