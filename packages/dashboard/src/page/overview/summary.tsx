import type { Headline } from '../../api/schemas.js';
import { headline, services } from '../agent/state.js';
import { linkToService } from '../browser/route.js';
import { capitalize, share } from '../format/words.js';
import type { MarkName } from '../model/marks.js';
import { hasMixedVersions, members } from '../model/members.js';
import { Banner } from '../parts/banner.js';
import { Downtime } from '../service/causes.js';

const levelMarks: Readonly<Record<Headline['level'], MarkName>> = {
  critical: 'outage',
  warning: 'problem',
  notice: 'notice',
  ok: 'up',
};

/** Shows the agent's headline and the impact on users. */
export function Summary() {
  if (!headline.value) return null;
  const { level, text } = headline.value;
  return (
    <Banner mark={levelMarks[level]} title={text}>
      <Impact />
    </Banner>
  );
}

function Impact() {
  const [worst, second] = services.value;
  if (!worst)
    return <>No services yet. Add a health check or deploy an app, and it will appear here.</>;
  if (worst.state !== 'outage')
    return (
      <>
        {headline.value?.level !== 'ok' &&
          isEveryServiceServed() &&
          'Every service is still serving. '}
        {nodesText()}
        {hasMixedVersions.value && ' The nodes run different versions of tserf.'}
      </>
    );
  return (
    <>
      <b>Users are affected.</b>{' '}
      {second?.state === 'outage' ? (
        'No node serves these services.'
      ) : (
        <>
          <Downtime service={worst} />{' '}
          <a class="phrase" href={linkToService(worst.name)}>
            See why
          </a>
        </>
      )}
    </>
  );
}

/** A service without a check receives requests, but nobody knows whether it answers them. */
const isEveryServiceServed = () =>
  services.value.every(({ state, serving }) => serving > 0 && state !== 'unchecked');

function nodesText(): string {
  const expected = members.value.filter(({ state }) => state !== undefined);
  const up = expected.filter(({ status }) => status === 'alive').length;
  return `${capitalize(share(up, expected.length))} ${up === 1 ? 'is' : 'are'} up.`;
}
