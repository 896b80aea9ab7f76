// Encodes RPC messages, and reads the fields of those that a peer has sent.

import { DecodeError, Encoder } from '@msgpack/msgpack';
import { originalKey } from './object-reader.js';

/**
 * An unsigned 64-bit integer. Only values that exceed 32 bits are bigints, so equal values compare
 * equal with `===`.
 */
export type Unsigned64 = number | bigint;

const utf8 = new TextDecoder('utf-8', { ignoreBOM: true });
const encoder = new Encoder();
/** Encodes bigints as integers. Numbers that exceed 32 bits would be encoded as floats. */
const headerEncoder = new Encoder({ useBigInt64: true });

export function encode(body: unknown): Uint8Array {
  return encoder.encode(body);
}

/** A faster `encode` that returns a shared buffer, which the next call overwrites. */
export function encodeShared(body: unknown): Uint8Array {
  return encoder.encodeSharedRef(body);
}

/** Encodes a request, a reply or a record: a header, and a body unless it is undefined. */
export function encodeMessage(
  header: { readonly Seq: Unsigned64 } & (
    | { readonly Command: string }
    | { readonly Error: string }
  ),
  body?: unknown,
): Uint8Array {
  const head = headerEncoder.encode(header);
  return body === undefined ? head : Buffer.concat([head, encodeShared(body)]);
}

/** The fields of a decoded map. */
export type Fields = Readonly<Record<string, unknown>>;

/*
 * These functions read a field received from the peer. As in Go, a missing or nil field yields the
 * zero value. They throw a DecodeError if the value has another type.
 */

export function fields(value: unknown): Fields {
  if (isNil(value)) return {};
  if (typeof value === 'object' && Object.getPrototypeOf(value) === Object.prototype) {
    return value as Fields;
  }
  throw unexpected('a map', value);
}

/** Reads a string. Invalid UTF-8 is replaced with U+FFFD. */
export function text(value: unknown): string {
  if (isNil(value)) return '';
  if (typeof value === 'string') return value;
  if (value instanceof Uint8Array) return utf8.decode(value);
  throw unexpected('text', value);
}

/**
 * Returns a copy, so that the receive buffer is not retained. A missing payload (`undefined`) is
 * distinct from an empty one.
 */
export function bytes(value: unknown): Uint8Array | undefined {
  if (isNil(value)) return undefined;
  if (value instanceof Uint8Array) return new Uint8Array(value);
  throw unexpected('bytes', value);
}

export function bool(value: unknown): boolean {
  if (isNil(value) || typeof value === 'boolean') return value === true;
  throw unexpected('a boolean', value);
}

export function number(value: unknown): number {
  if (isNil(value)) return 0;
  if (typeof value === 'number' || typeof value === 'bigint') return Number(value);
  throw unexpected('a number', value);
}

/** Reads an integer from 0 to `max`. */
export function count(value: unknown, max: number = Number.MAX_SAFE_INTEGER): number {
  const found = number(value);
  if (Number.isInteger(found) && found >= 0 && found <= max) return found;
  throw unexpected(`an integer from 0 to ${max}`, value);
}

export function unsigned64(value: unknown): Unsigned64 {
  if (typeof value === 'bigint' && value > 0xffff_ffffn) return value;
  return count(value, 0xffff_ffff);
}

export function list<T>(value: unknown, read: (element: unknown) => T): T[] {
  if (isNil(value)) return [];
  if (Array.isArray(value)) return value.map((element) => read(element));
  throw unexpected('a list', value);
}

export function map<T>(value: unknown, read: (element: unknown) => T): Record<string, T> {
  const entries = Object.entries(fields(value));
  return Object.fromEntries(entries.map(([key, element]) => [originalKey(key), read(element)]));
}

/** Reads an optional value. */
export function optional<T>(value: unknown, read: (value: unknown) => T): T | undefined {
  return isNil(value) ? undefined : read(value);
}

function isNil(value: unknown): value is null | undefined {
  return value === null || value === undefined;
}

function unexpected(expected: string, value: unknown): DecodeError {
  // This message is logged and the sender controls the value, so truncate it. For an object, take
  // the type name from the prototype, because the object may have its own `constructor` key.
  const isObject = typeof value === 'object' && value !== null;
  const found = isObject
    ? Object.getPrototypeOf(value).constructor.name
    : String(value).slice(0, 64);
  return new DecodeError(`expected ${expected}, got ${found}`);
}
