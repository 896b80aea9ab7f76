// The program that `tserf dev` runs for each of its agents.
import { type Agent, type LogRecord, startAgent } from '@tserf/agent';
import { showValue } from '@tserf/command';
import { sortedByName } from '@tserf/command/experimental';
import type { ClusterEvent } from '@tserf/core';
import { errorText, within } from '@tserf/core/internal';
import { agentConfig } from './agent-config.js';
import { type AgentReport, type AgentRequest, type AgentSpec, STOP_MS } from './protocol.js';
import { removeTempDir } from './temp-dir.js';

/** The agent replaces `process.exit` while plugins are loaded. */
const { exit } = process;

let agent: Agent | undefined;
let dir: string | undefined;

process.on('message', async (request: AgentRequest) => {
  if (request.type === 'start') {
    dir = request.spec.dir;
    await run(request.spec, request.join).catch((error) =>
      report({ type: 'failed', reason: errorText(error) }),
    );
  } else if (request.type === 'leave') await Promise.allSettled([agent?.leave()]);
  await stop();
});
process.on('disconnect', stop);
// Writes fail once `tserf dev` has been killed, which must not keep this process from cleaning up.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});

/** Resolves when the agent has stopped. */
async function run(spec: AgentSpec, join: readonly string[]): Promise<void> {
  const config = await agentConfig(spec, (details) => report({ type: 'notice', details }));
  agent = await startAgent(config, {
    httpApp: async (host) => (await import('@tserf/dashboard')).startDashboard(host),
    onLog(record) {
      if (isAboutHandler(record)) console.log(record.text.replace('agent: ', ''));
    },
  });
  const reportMembers = () => report({ type: 'members', members: agent?.members() ?? [] });
  // Member events are delayed by coalescing, and some changes emit none.
  setInterval(reportMembers, 250);
  agent.subscribe((event) => {
    void report({ type: 'event', what: event.type, details: detailsOf(event) });
  });
  await agent.online;
  if (join.length > 0) await agent.join(join, { replay: false });
  await reportMembers();
  await report({ type: 'started' });
  await agent.closed;
}

async function stop(): Promise<void> {
  await within(STOP_MS, Promise.allSettled([agent?.shutdown()]), undefined);
  // Without the channel, `tserf dev` has been killed and can't clean up.
  try {
    if (!process.connected && dir !== undefined) removeTempDir(dir);
  } finally {
    exit();
  }
}

function report(message: AgentReport): Promise<unknown> {
  return new Promise((resolve) => process.send?.(message, undefined, undefined, resolve));
}

/** A plugin's own lines start with its name. */
function isAboutHandler({ level, text }: LogRecord): boolean {
  if (level === 'DEBUG' || !text.startsWith('agent: ')) return false;
  return level !== 'INFO' || /^agent: (?!joining:|joined:)\S+: /.test(text);
}

/** Describes an event: its members, or its name and the start of its payload. */
function detailsOf(event: ClusterEvent): string {
  if (event.type !== 'user' && event.type !== 'query')
    return sortedByName(event.members)
      .map(({ name }) => showValue(name))
      .join(', ');
  const { name, text } = event;
  const shown = 30;
  return showValue(`${name} ${text.length > shown ? `${text.slice(0, shown)}…` : text}`.trimEnd());
}
