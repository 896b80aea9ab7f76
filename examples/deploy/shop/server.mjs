import { createServer } from 'node:http';

const { HOST, PORT = 8080 } = process.env;
createServer((_, response) => response.end('shop 1.0\n')).listen(PORT, HOST);
