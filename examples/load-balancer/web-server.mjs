// A stand-in for any web server. It responds with its name.
import { createServer } from 'node:http';

const [name, address] = process.argv.slice(2);
createServer((_, response) => response.end(name)).listen(8080, address);
