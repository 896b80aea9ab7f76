// What every responder of the `request` benchmark does, whichever transport carries the calls.
//
// A transport is a module in this directory with these exports:
//
// - `listen(dir)` runs in the responder. It serves `responders` and `chunksFor`, and returns an
//   address for `connect`. `dir` is a temporary directory.
// - `connect(address)` runs in the caller. It returns `call(name, bytes)`, which resolves to the
//   response's bytes, and `stream(totalBytes, chunkBytes)`, which is an async iterable of bytes.
//   A transport with typed calls of its own also returns `typed(order)`.

import { z } from 'zod';

/** Long enough that no call fails because the machine is busy. */
export const timeoutMs = 120_000;

/** Replaces the peers' limits of 1 MiB, so that other sizes can be measured. */
export const messageLimitBytes = 32 * 1024 * 1024;

export const responders = {
  echo: (bytes) => bytes,
  /** What a typed call takes without support for it. */
  validate: (bytes) => Buffer.from(JSON.stringify(parseOrder(bytes))),
  /** The request is the size of the response, as a decimal number. */
  fetch: (bytes) => patternOf(Number(decoder.decode(bytes))),
};

const decoder = new TextDecoder();
const patterns = new Map();

/** The input and the output of the typed call. */
export const orderSchema = z.object({ customer: z.string(), count: z.int(), note: z.string() });

export function parseOrder(bytes) {
  return orderSchema.parse(JSON.parse(decoder.decode(bytes)));
}

export function fetchRequest(responseBytes) {
  return Buffer.from(String(responseBytes));
}

export function streamRequest(totalBytes, chunkBytes) {
  return Buffer.from(JSON.stringify({ totalBytes, chunkBytes }));
}

/** Yields the chunks that a `streamRequest` asks for. */
export function* chunksFor(request) {
  const { totalBytes, chunkBytes } = JSON.parse(decoder.decode(request));
  for (const size of chunkSizes(totalBytes, chunkBytes)) yield patternOf(size);
}

export function* chunkSizes(totalBytes, chunkBytes) {
  for (let left = totalBytes; left > 0; left -= chunkBytes) yield Math.min(left, chunkBytes);
}

/** Returns the same buffer each time, so that producing a payload costs nothing. */
export function patternOf(size) {
  return patterns.getOrInsertComputed(size, () =>
    Buffer.from(Uint8Array.from({ length: size }, (_, index) => 1 + (index % 251)).buffer),
  );
}
