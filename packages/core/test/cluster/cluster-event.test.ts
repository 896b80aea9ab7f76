import { expect, test } from 'vitest';
import { QueryEvent, QueryResponse, UserEvent } from '../../src/cluster/cluster-events.js';

test('payloads are available as bytes, as text and as JSON', () => {
  const event = new UserEvent({ name: 'deploy', payload: '{"version":"1.2"}' });

  expect(event.payload).toEqual(new TextEncoder().encode('{"version":"1.2"}'));
  expect(event.text).toBe('{"version":"1.2"}');
  expect(event.json()).toEqual({ version: '1.2' });
  expect(new QueryEvent({ name: 'load', payload: '15' }).json()).toBe(15);
  expect(new QueryResponse({ from: 'a', payload: 'ü' }).text).toBe('ü');
});

test('without a payload the text is empty', () => {
  const event = new UserEvent({ name: 'deploy' });

  expect(event.payload).toBeUndefined();
  expect(event.text).toBe('');
  expect(() => event.json()).toThrow(
    new SyntaxError("payload of user event 'deploy' is not JSON: it is empty"),
  );
});

test('a JSON error never quotes the payload and cannot inject log lines', () => {
  const event = new QueryEvent({ name: 'a\nb', payload: 'x\n[ERR] forged' });

  expect(() => event.json()).toThrow(/^payload of query 'a\\nb' is not JSON$/);
});

test('a query event forwards responses and can be cloned to another thread as plain data', async () => {
  const answers: unknown[] = [];
  const respond = async (answer: unknown) => void answers.push(answer);
  const query = new QueryEvent({ name: 'load', payload: '15m', from: 'a', respond });

  await query.respond('0.7');

  expect(answers).toEqual(['0.7']);
  expect(structuredClone(query)).toMatchObject({ type: 'query', name: 'load', from: 'a' });
});
