/** No gossip stream starts like one of these (protocol/wire §1). */
const signatures: readonly (readonly [start: string, description: string])[] = [
  ...['GET', 'HEAD', 'POST', 'PUT', 'OPTIONS', 'CONNECT', 'PRI'].map(
    (method) => [`${method} `, 'an HTTP request'] as const,
  ),
  ['\x16\x03', 'a TLS handshake'],
  ['PROXY ', 'a PROXY protocol header'],
  ['\r\n\r\n\0\r\nQUIT\n', 'a PROXY protocol header'],
];

/** Describes the start of a stream if it is what a load balancer sends as a health check. */
export function foreignProtocolOf(bytes: Uint8Array): string | undefined {
  return signatures.find(([start]) =>
    [...start].every((character, index) => bytes[index] === character.charCodeAt(0)),
  )?.[1];
}
