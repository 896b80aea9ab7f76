// Maps the 10.0.0.x addresses in the examples' files to addresses on this computer.
import { createServer } from 'node:net';

/** The machines of all examples have the addresses 10.0.0.1 to 10.0.0.30. */
export const lastMachine = 30;

const gossipPort = 7946;

/** Each example that shares 127.0.0.1 takes a block of ports below the ephemeral range. */
const firstPort = 30_200;
const portsPerExample = 250;

/**
 * Finds addresses or ports that no other running example uses, and reserves them until this process
 * exits.
 */
export async function claimNetwork() {
  for (let number = 1; await hasLoopbackNetwork(number); number += 1) {
    if (await claim(`127.${number}.0.1`, 7999)) return ownAddresses(`127.${number}.0.`);
  }
  for (let port = firstPort; ; port += portsPerExample) {
    if (await claim('127.0.0.1', port)) return sharedAddress(port + 1);
  }
}

/**
 * Whether 127.`network`.0.x are addresses of this computer. Linux has all of 127.0.0.0/8, and macOS
 * only 127.0.0.1.
 */
export async function hasLoopbackNetwork(network) {
  const server = createServer();
  const error = await new Promise((resolve) => {
    server.once('error', resolve).listen(0, `127.${network}.0.${lastMachine}`, resolve);
  });
  server.close();
  return error === undefined;
}

/** Gives each machine its own loopback address: 10.0.0.5:8080 becomes 127.1.0.5:8080. */
function ownAddresses(prefix) {
  const toLocal = (text) => text.replaceAll('10.0.0.', prefix);
  return {
    isShared: false,
    host: toLocal,
    port: (_address, port) => port,
    toLocal,
    fromLocal: (text) => text.replaceAll(prefix, '10.0.0.'),
  };
}

/**
 * Maps each address, such as 10.0.0.5:8080, to a port on 127.0.0.1. An address without a port
 * refers to the machine's gossip port.
 */
function sharedAddress(first) {
  const endpoints = [];
  const port = (address, number) => {
    const endpoint = `${address}:${number}`;
    if (!endpoints.includes(endpoint)) endpoints.push(endpoint);
    return first + endpoints.indexOf(endpoint);
  };
  return {
    isShared: true,
    host: () => '127.0.0.1',
    port,
    toLocal: (text) =>
      text.replace(
        /(10\.0\.0\.\d+)(?::(\d+))?/g,
        (_, address, number = gossipPort) => `127.0.0.1:${port(address, number)}`,
      ),
    fromLocal: (text) =>
      text.replace(/127\.0\.0\.1:(\d+)/g, (local, number) => endpoints[number - first] ?? local),
  };
}

/** Returns false if the port is in use. */
async function claim(host, port) {
  const error = await new Promise((resolve) => {
    createServer().unref().once('error', resolve).listen(port, host, resolve);
  });
  if (error !== undefined && error.code !== 'EADDRINUSE') throw error;
  return error === undefined;
}
