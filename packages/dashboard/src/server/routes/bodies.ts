import type { IncomingMessage, ServerResponse } from 'node:http';
import { HttpStatusError } from '@tserf/agent/http';

const bodyLimitBytes = 64 * 1_024;

/**
 * A client that falls this far behind on a stream is disconnected. Large enough for the state of
 * 5,000 nodes.
 */
const unreadLimitBytes = 4 * 1_024 * 1_024;

/** Requires the JSON content type, which forms on other websites cannot send. */
export async function readBody(request: IncomingMessage): Promise<unknown> {
  if (!/^application\/json\s*(;|$)/i.test(request.headers['content-type'] ?? ''))
    throw new HttpStatusError(415, 'send the header "Content-Type: application/json"');
  let body = Buffer.alloc(0);
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    body = Buffer.concat([body, chunk]);
    if (body.length > bodyLimitBytes)
      throw new HttpStatusError(413, `the request body exceeds ${bodyLimitBytes} bytes`);
  }
  try {
    return JSON.parse(body.toString());
  } catch {
    throw new HttpStatusError(400, 'the request is not valid JSON');
  }
}

/** Sends a server-sent event. The first one starts the stream. */
export function sendEvent(response: ServerResponse, event: string, data: unknown): void {
  // Without the `x-accel-buffering` header, nginx would buffer the events.
  if (!response.headersSent)
    response.writeHead(200, { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' });
  if (response.writableLength > unreadLimitBytes) response.destroy();
  else response.write(`event: ${event}\ndata: ${JSON.stringify(data)}\n\n`);
}
