import { useEffect, useRef, useState } from 'preact/hooks';
import type { Run } from '../../api/schemas.js';
import { hasTwoColumns } from '../browser/media.js';
import { capitalize, latency, share } from '../format/words.js';
import { failed, namesOf } from '../model/members.js';
import { Button } from '../parts/controls.js';
import { Marked } from '../parts/marks.js';
import { NodeLink, NodeLinks, Output } from '../parts/text.js';

const pageSize = 50;

/** Lists the responses to a query, or the acks for an event, in order of arrival. */
export function Answers({ run, onClose }: { run: Run; onClose: () => void }) {
  const [limit, setLimit] = useState(pageSize);
  const section = useRef<HTMLElement>(null);
  const isQuery = run.kind === 'query';
  const rows = isQuery ? run.answers : run.confirmed.map((each) => ({ ...each, text: 'received' }));
  const total = Math.max(run.targets.length, rows.length);
  useEffect(() => {
    if (!hasTwoColumns.value) section.current?.scrollIntoView();
  }, [run.id, rows.length > 0]);
  return (
    <section class="stack answers" ref={section} aria-label="Responses">
      <p class="large" role="status">
        {capitalize(share(rows.length, total))} {isQuery ? 'responded' : 'received it'}
        {rows.length > 0 && ` within ${latency(rows.at(-1)?.ms)}`}.
      </p>
      <div class="meter">
        <i class="updating" style={{ width: `${(100 * rows.length) / (total || 1)}%` }} />
      </div>
      <Missing run={run} responded={new Set(rows.map(({ node }) => node))} />
      <p class="quiet">
        {failed.value.length > 0 && Object.keys(run.to).length === 0 && (
          <>
            Failed nodes were skipped: <NodeLinks names={namesOf(failed.value)} />.{' '}
          </>
        )}
        <Button look="link" onClick={onClose}>
          {isQuery ? 'Other queries' : 'Other events'}
        </Button>
      </p>
      {rows.length > 0 && (
        <table class="table">
          <thead>
            <tr>
              <th>Node</th>
              <th>Response</th>
              <th class="number">Latency</th>
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, limit).map(({ node, text, ms }) => (
              <tr key={node}>
                <td>
                  <NodeLink name={node} />
                </td>
                <td class="answer">{text}</td>
                <td class="number quiet">{latency(ms)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {rows.length > limit && (
        <Button onClick={() => setLimit(limit + 2 * pageSize)}>Show more</Button>
      )}
    </section>
  );
}

/** Lists the targets that haven't responded, and the likely reason. */
function Missing({ run, responded }: { run: Run; responded: ReadonlySet<string> }) {
  const missing = run.targets.filter((name) => !responded.has(name));
  if (missing.length === 0) return null;
  if (!run.isOver)
    return (
      <Marked mark="updating">
        Waiting for <NodeLinks names={missing} />…
      </Marked>
    );
  const confirmed = new Set(run.confirmed.map(({ node }) => node));
  const { silent, unreached } = Object.groupBy(missing, (name) =>
    confirmed.has(name) ? 'silent' : 'unreached',
  );
  return (
    <>
      {unreached && (
        <Marked mark="problem">
          <NodeLinks names={unreached} /> did not confirm it.
        </Marked>
      )}
      {silent && (
        <Marked mark="hollow">
          <NodeLinks names={silent} /> received the query, but no handler responded.
        </Marked>
      )}
      {silent && responded.size === 0 && (
        <>
          <p>To respond to this query, add a handler to a node’s configuration:</p>
          <Output>{`event_handlers:\n  - query:${run.name}=./answer.sh`}</Output>
        </>
      )}
    </>
  );
}
