import type { ComponentChildren } from 'preact';
import type { Service } from '../../api/schemas.js';
import { now } from '../agent/state.js';
import { duration } from '../format/words.js';
import { membersByName } from '../model/members.js';
import { type Instance, instanceLooks, nodesInState, unexplained } from '../model/services.js';
import { Ago, NodeLinks } from '../parts/text.js';

const reasonLimit = 3;

/** Renders a sentence such as `No node has served it for 4 minutes.` */
export function Downtime({ service }: { service: Service }) {
  return <>No node has served it for {duration(now.value - service.sinceMs)}.</>;
}

/** Returns the problem that a node reported for a service's failing check, if any. */
export const failureOn = (node: string, service: Service) =>
  membersByName.value
    .get(node)
    ?.problems.find(({ kind, name }) => kind === 'service' && name === service.name);

/** Renders one sentence for each reason why nodes aren't serving a service. */
export function Causes({ service }: { service: Service }) {
  return (
    <>
      <FailingChecks service={service} />
      <OtherCauses service={service} />
    </>
  );
}

function FailingChecks({ service }: { service: Service }) {
  const down = nodesInState('down', service);
  if (down.length === 0) return null;
  const reasons = new Set(down.map((node) => failureOn(node, service)?.reason?.split('\n')[0]));
  const [reason] = reasons;
  return (
    <>
      Its check is failing on <NodeLinks names={down} />
      {reason && reasons.size === 1 && `: ${reason.replace(/\.$/, '')}`}.{' '}
    </>
  );
}

/** Renders the causes other than a failing check. */
export function OtherCauses({ service }: { service: Service }) {
  const offline = service.nodes.filter(({ state }) => state === 'offline');
  const away = (state: 'failed' | 'stopped') =>
    offline
      .map(({ node }) => node)
      .filter((node) => membersByName.value.get(node)?.state === state);
  const ago = offline.length === 1 && <Ago at={offline[0]?.sinceMs} />;
  return (
    <>
      {service.stop && (
        <>
          It was stopped by {service.stop.by}
          <Ago at={service.stop.atMs} />.{' '}
        </>
      )}
      <Reasons service={service} />
      <Cause names={away('failed')}>failed{ago}</Cause>
      <Cause names={away('stopped')}>shut down{ago}</Cause>
      <Cause names={nodesInState('starting', service)} hasCopula>
        starting
      </Cause>
      <Cause names={nodesInState('stopping', service)} hasCopula>
        still running it
      </Cause>
      <Cause names={unexplained('drained', service)} hasCopula>
        drained
      </Cause>
      <Cause names={unexplained('maintenance', service)} hasCopula>
        in maintenance
      </Cause>
      <Cause names={service.stop ? [] : nodesInState('stopped', service)} hasCopula>
        keeping it stopped
      </Cause>
      <Cause names={service.state === 'undeployed' ? [] : nodesInState('empty', service)} hasCopula>
        without a release
      </Cause>
    </>
  );
}

/** Renders the states that the agent explains. Nodes with the same reason share a sentence. */
function Reasons({ service }: { service: Service }) {
  const explained = service.nodes.filter(({ reason }) => reason !== undefined);
  const groups = Map.groupBy(explained, reasonText);
  return (
    <>
      {[...groups].slice(0, reasonLimit).map(([text, instances]) => (
        <span key={text}>
          On <NodeLinks names={instances.map(({ node }) => node)} />, {text}.{' '}
        </span>
      ))}
    </>
  );
}

function reasonText({ state, reason }: Instance): string {
  if (state === 'rejected') return `it gets no requests from a load balancer (${reason})`;
  return `${state === 'unknown' ? 'its state' : 'it'} is ${instanceLooks[state].word}: ${reason}`;
}

function Cause(props: {
  names: readonly string[];
  hasCopula?: boolean;
  children: ComponentChildren;
}) {
  const { names, hasCopula, children } = props;
  if (names.length === 0) return null;
  return (
    <>
      <NodeLinks names={names} /> {hasCopula && (names.length === 1 ? 'is ' : 'are ')}
      {children}.{' '}
    </>
  );
}
