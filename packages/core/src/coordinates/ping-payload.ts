import { DecodeError } from '../wire/decode-error.js';
import { MsgpackReader } from '../wire/msgpack-reader.js';
import { MsgpackWriter } from '../wire/msgpack-writer.js';
import { type Codec, float64, listOf, struct } from '../wire/struct-codec.js';
import { type Coordinate, dimensions } from './coordinate.js';

/** First byte of the payload: the version of the ping payload (protocol/coordinates §6). */
const payloadVersion = 1;

const writer = new MsgpackWriter(256);

/** The length is checked before anything is allocated for it (protocol/coordinates §10, 7). */
const vector: Codec<readonly number[]> = {
  ...listOf(float64),
  read(reader) {
    const count = reader.arrayHeader();
    if (count !== dimensions && count !== 0) {
      throw new DecodeError('BAD_BODY', `expected ${dimensions} dimensions, got ${count}`);
    }
    return Array.from({ length: count }, () => reader.float());
  },
};

const coordinate: Codec<Coordinate> = struct({
  vec: ['Vec', vector],
  error: ['Error', float64],
  adjustment: ['Adjustment', float64],
  height: ['Height', float64],
});

/** Encodes the payload of an ack, which is 130 bytes for eight dimensions. */
export function encodePingPayload(value: Coordinate): Uint8Array {
  coordinate.write(writer.byte(payloadVersion), value);
  return writer.finish();
}

/** Throws a DecodeError. Missing numbers default to 0, as in Go. */
export function decodePingPayload(payload: Uint8Array): Coordinate {
  if (payload[0] !== payloadVersion) {
    throw new DecodeError('BAD_BODY', `unsupported ping payload version ${payload[0]}`);
  }
  return coordinate.read(new MsgpackReader(payload, 1));
}
