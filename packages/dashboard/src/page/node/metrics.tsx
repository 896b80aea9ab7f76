import { useState } from 'preact/hooks';
import type { Handler } from '../../api/schemas.js';
import { decimal, figure, pairs } from '../format/words.js';
import { Button } from '../parts/controls.js';
import { Section } from '../parts/text.js';

const pageSize = 20;

/** The counters and gauges of a node's plugins. */
export function Metrics({ handlers }: { handlers: readonly Handler[] }) {
  const [limit, setLimit] = useState(pageSize);
  const rows = handlers.flatMap(rowsOf);
  if (rows.length === 0) return null;
  return (
    <Section title="Counters and gauges">
      <div class="stack">
        <table class="table metrics">
          <thead>
            <tr>
              <th>Handler</th>
              <th>Name</th>
              <th>Type</th>
              <th class="number">Value</th>
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, limit).map(({ handler, name, labels, type, value }) => (
              <tr key={JSON.stringify([handler, type, name, labels])}>
                <td>{handler}</td>
                <td>
                  {name} <span class="quiet">{labels}</span>
                </td>
                <td class="quiet">{type}</td>
                <td class="number">{decimal(value)}</td>
              </tr>
            ))}
          </tbody>
        </table>
        {rows.length > limit && (
          <p>
            <Button look="link" onClick={() => setLimit(limit + 5 * pageSize)}>
              Show more ({figure(rows.length - limit)} hidden)
            </Button>
          </p>
        )}
      </div>
    </Section>
  );
}

function rowsOf({ name: handler, counters, gauges }: Handler) {
  return [
    ...Object.entries(counters).map(([name, value]) => ({
      handler,
      name,
      labels: '',
      type: 'counter',
      value,
    })),
    ...gauges.map(({ name, value, labels }) => ({
      handler,
      name,
      labels: pairs(labels).join(' '),
      type: 'gauge',
      value,
    })),
  ];
}
