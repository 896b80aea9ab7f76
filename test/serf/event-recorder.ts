import { Client, type EventRecord } from '@tserf/client';
import type { Agent } from '../harness/agents.ts';

export type QueryRecord = Extract<EventRecord, { type: 'query' }>;

/** A client that records the user events and queries of one agent, and can answer the queries. */
export class EventRecorder {
  readonly agent: Agent;
  readonly client: Client;
  /** The received events as `name payload-in-hex`, in order of arrival. */
  readonly events: string[] = [];
  readonly queries: string[] = [];
  /** Returns the response to a query, or undefined to send none. */
  answer: (query: QueryRecord) => Uint8Array | string | undefined = () => undefined;

  private constructor(agent: Agent, client: Client) {
    this.agent = agent;
    this.client = client;
  }

  static async attach(agent: Agent): Promise<EventRecorder> {
    const client = await Client.connect({ address: agent.rpc });
    const recorder = new EventRecorder(agent, client);
    const stream = await client.events({ filter: 'user,query' });
    void recorder.#follow(stream);
    return recorder;
  }

  async #follow(stream: AsyncIterable<EventRecord>): Promise<void> {
    for await (const event of stream) {
      if (event.type === 'user') this.events.push(`${event.name} ${hex(event.payload)}`);
      if (event.type !== 'query') continue;
      this.queries.push(`${event.name} ${hex(event.payload)}`);
      const answer = this.answer(event);
      if (answer !== undefined) await event.respond(answer);
    }
  }
}

export function hex(bytes: Uint8Array | undefined): string {
  return Buffer.from(bytes ?? []).toString('hex');
}
