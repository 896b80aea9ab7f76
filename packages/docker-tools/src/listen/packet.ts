/** The protocol, endpoints and payload of a captured Ethernet frame. */
export interface Packet {
  readonly protocol: 'udp' | 'tcp' | 'icmp' | 'arp' | 'ipv6' | 'other';
  /**
   * `address:port`, or just the address if the protocol has no ports. The MAC address for anything
   * but IPv4.
   */
  readonly from: string;
  readonly to: string;
  readonly payload: Uint8Array;
}

const ethernetBytes = 14;
const etherTypes: Readonly<Record<number, Packet['protocol']>> = { 2054: 'arp', 34525: 'ipv6' };
const ipv4 = 0x0800;
const protocols: Readonly<Record<number, Packet['protocol']>> = { 1: 'icmp', 6: 'tcp', 17: 'udp' };

/** Parses the headers of an Ethernet frame. Only complete IPv4 packets are decoded further. */
export function readPacket(frame: Uint8Array): Packet {
  const bytes = Buffer.from(frame.buffer, frame.byteOffset, frame.byteLength);
  return readIpv4(bytes) ?? readEthernet(bytes);
}

function readEthernet(bytes: Buffer): Packet {
  const address = (at: number) =>
    [...bytes.subarray(at, at + 6)].map((byte) => byte.toString(16).padStart(2, '0')).join(':');
  const type = bytes.length < ethernetBytes ? 0 : bytes.readUInt16BE(12);
  const payload = bytes.subarray(ethernetBytes);
  return { protocol: etherTypes[type] ?? 'other', from: address(6), to: address(0), payload };
}

function readIpv4(bytes: Buffer): Packet | undefined {
  if (bytes.length < ethernetBytes + 20 || bytes.readUInt16BE(12) !== ipv4) return undefined;
  // Short frames are padded, so use the length from the IP header.
  const packet = bytes.subarray(ethernetBytes, ethernetBytes + bytes.readUInt16BE(16));
  const headerBytes = ((packet[0] ?? 0) & 0x0f) * 4;
  if (headerBytes < 20 || packet.length < headerBytes + 8) return undefined;

  const body = packet.subarray(headerBytes);
  const protocol = protocols[packet[9] ?? 0] ?? 'other';
  const hasPorts = protocol === 'udp' || protocol === 'tcp';
  const endpoint = (addressAt: number, portAt: number) => {
    const address = packet.subarray(addressAt, addressAt + 4).join('.');
    return hasPorts ? `${address}:${body.readUInt16BE(portAt)}` : address;
  };
  const bodyHeaderBytes = protocol === 'tcp' ? ((body[12] ?? 0) >> 4) * 4 : 8;
  return {
    protocol,
    from: endpoint(12, 0),
    to: endpoint(16, 2),
    payload: body.subarray(bodyHeaderBytes),
  };
}
