// `node:https` with keep-alive and a throwaway certificate. A stream is a response body.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Agent, createServer, request } from 'node:https';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { createSecureContext } from 'node:tls';
import { chunksFor, responders, streamRequest } from './service.mjs';

export async function listen(dir) {
  const { key, cert } = certificateIn(dir);
  const server = createServer({ key, cert }, async (incoming, outgoing) => {
    const name = incoming.url.slice(1);
    const body = await bodyOf(incoming);
    if (name === 'stream') Readable.from(chunksFor(body), { objectMode: false }).pipe(outgoing);
    else outgoing.end(responders[name](body));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { port: server.address().port, cert };
}

export async function connect({ port, cert }) {
  const agent = new Agent({ keepAlive: true, secureContext: createSecureContext({ ca: cert }) });
  const post = (name, bytes) =>
    new Promise((resolve, reject) => {
      request({ host: '127.0.0.1', port, method: 'POST', path: `/${name}`, agent }, resolve)
        .on('error', reject)
        .end(bytes);
    });
  return {
    call: (name, bytes) => post(name, bytes).then(bodyOf),
    async *stream(totalBytes, chunkBytes) {
      yield* await post('stream', streamRequest(totalBytes, chunkBytes));
    },
  };
}

/** Uses events, which are faster than `node:stream/consumers`. */
function bodyOf(message) {
  return new Promise((resolve, reject) => {
    const chunks = [];
    message
      .on('data', (chunk) => chunks.push(chunk))
      .on('end', () => resolve(chunks.length === 1 ? chunks[0] : Buffer.concat(chunks)))
      .on('error', reject);
  });
}

function certificateIn(dir) {
  const command = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1
    -subj /CN=bench -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem`;
  execFileSync('openssl', command.split(/\s+/), { cwd: dir, stdio: 'pipe' });
  return {
    key: readFileSync(join(dir, 'key.pem'), 'utf8'),
    cert: readFileSync(join(dir, 'cert.pem'), 'utf8'),
  };
}
