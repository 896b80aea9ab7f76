import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

/** A fault to inject into matching requests. */
export interface Fault {
  /** The action to match, such as `RunInstances`, or `RunInstances?DryRun` for its dry run. */
  readonly action: string;
  /** Number of requests to affect. Default: all. */
  readonly times?: number;
  /** An AWS error to return in place of the emulator's response. */
  readonly error?: { readonly status: number; readonly code: string; readonly message?: string };
  /** Rewrites the emulator's response. */
  readonly edit?: (xml: string) => string;
  /** The emulator executes the request, but the connection drops before the response is sent. */
  readonly dropsResponse?: boolean;
}

/** A request recorded by the proxy. */
export interface RecordedRequest {
  /** The service and action, such as `ec2:RunInstances`. */
  readonly action: string;
  readonly parameters: URLSearchParams;
}

interface AwsResponse {
  readonly status: number;
  readonly body: string;
  readonly type?: string | null;
}

/**
 * A proxy between the AWS SDK and the emulator that records all requests and injects realistic AWS
 * failures.
 */
export class FaultyAws {
  readonly url: string;
  readonly requests: RecordedRequest[] = [];
  #faults: { fault: Fault; left: number }[] = [];
  readonly #target: string;
  readonly #server: ReturnType<typeof createServer>;
  /** Launches by client token. AWS deduplicates retried requests, but the emulator doesn't. */
  readonly #launches = new Map<string, { readonly body: string; readonly answer: AwsResponse }>();

  static async start(target: string): Promise<FaultyAws> {
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    return new FaultyAws(target, server);
  }

  private constructor(target: string, server: ReturnType<typeof createServer>) {
    this.#target = target;
    this.#server = server;
    this.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    server.on('request', (request, response) => {
      this.#handle(request, response).catch(() => response.destroy());
    });
  }

  /** Replaces the active faults. */
  set faults(faults: readonly Fault[]) {
    this.#faults = faults.map((fault) => ({
      fault,
      left: fault.times ?? Number.POSITIVE_INFINITY,
    }));
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await text(request);
    const parameters = new URLSearchParams(body);
    const name = parameters.get('Action') ?? `${request.headers['x-amz-target']}`.split('.').at(-1);
    const service = /\/([a-z0-9-]+)\/aws4_request/.exec(request.headers.authorization ?? '')?.[1];
    this.requests.push({ action: `${service}:${name}`, parameters });

    const action = parameters.get('DryRun') === 'true' ? `${name}?DryRun` : name;
    const found = this.#faults.find(({ fault, left }) => fault.action === action && left > 0);
    if (found !== undefined) found.left -= 1;
    const { error, edit, dropsResponse } = found?.fault ?? {};
    const {
      status,
      body: answer,
      type,
    } = error === undefined ? await this.#forward(request, body, action) : errorResponse(error);
    if (dropsResponse === true) {
      response.destroy();
      return;
    }
    response.writeHead(status, { 'content-type': type ?? 'text/xml' });
    response.end(edit === undefined ? answer : edit(answer));
  }

  async #forward(request: IncomingMessage, body: string, action = ''): Promise<AwsResponse> {
    const token = new URLSearchParams(body).get('ClientToken');
    const earlier = action === 'RunInstances' && token ? this.#launches.get(token) : undefined;
    if (earlier !== undefined) {
      return earlier.body === body
        ? earlier.answer
        : errorResponse({ status: 400, code: 'IdempotentParameterMismatch' });
    }
    const headers = new Headers();
    for (const [name, value] of Object.entries(request.headers)) {
      const isHopByHop = /^(host|connection|content-length|transfer-encoding|expect)$/.test(name);
      if (typeof value === 'string' && !isHopByHop) headers.set(name, value);
    }
    const reply = await fetch(`${this.#target}${request.url}`, { method: 'POST', headers, body });
    const type = reply.headers.get('content-type');
    const answer = { status: reply.status, body: await reply.text(), type };
    if (action === 'RunInstances' && token && reply.ok) this.#launches.set(token, { body, answer });
    return answer;
  }
}

/** Builds an error response in EC2's format. */
function errorResponse({ status, code, message = code }: NonNullable<Fault['error']>): AwsResponse {
  const error = `<Error><Code>${code}</Code><Message>${message}</Message></Error>`;
  const body = `<Response><Errors>${error}</Errors><RequestID>1</RequestID></Response>`;
  return { status, body };
}
