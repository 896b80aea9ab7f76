// The image's HEALTHCHECK. Node.js is the only HTTP client that every base image has.
const { get } = require('node:http');

const address = process.env.TSERF_HEALTH_ADDR ?? '';
const url = `http://${address.startsWith(':') ? '127.0.0.1' : ''}${address}/healthz`;

get(url, (response) => {
  process.exitCode = response.statusCode === 200 ? 0 : 1;
  response.pipe(process.stdout);
}).on('error', (error) => {
  process.exitCode = 1;
  process.stdout.write(`${url}: ${error.message} (the port must match TSERF_HEALTH_ADDR)\n`);
});
