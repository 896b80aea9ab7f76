import { FieldNames, type MsgpackReader } from './msgpack-reader.js';
import type { MsgpackWriter } from './msgpack-writer.js';

/* Codecs for message bodies, described as tables. */

/** Writes and reads one kind of value. */
export interface Codec<T> {
  /** The value of a missing field. */
  readonly zero: T;
  write(writer: MsgpackWriter, value: T): void;
  /** Throws a DecodeError. */
  read(reader: MsgpackReader): T;
}

/** The value type of a codec. */
export type ValueOf<C> = C extends Codec<infer T> ? T : never;

/** A field of a struct: its name on the wire, and the codec of its value. */
type Field<T> = readonly [key: string, codec: Codec<T>];

type FieldTable = Readonly<Record<string, Field<unknown>>>;

type StructOf<Fields> = {
  readonly [Name in keyof Fields]: Fields[Name] extends Field<infer T> ? T : never;
};

/**
 * A codec for a Go struct, which is written as a map with all fields in byte order (protocol/wire
 * §2.1). On reading, missing fields get their zero value and unknown fields are skipped.
 */
export function struct<const Fields extends FieldTable>(fields: Fields): Codec<StructOf<Fields>> {
  return codecOf(fields, {});
}

/** Like `struct`, but adds a constant `type` discriminant to decoded values. */
export function messageStruct<const Type extends string, const Fields extends FieldTable>(
  type: Type,
  fields: Fields,
): Codec<{ readonly type: Type } & StructOf<Fields>> {
  return codecOf(fields, { type });
}

function codecOf<T extends object>(fields: FieldTable, constants: object): Codec<T> {
  const sorted = Object.entries<Field<unknown>>(fields)
    .map(([name, [key, codec]]) => ({ name, key, codec }))
    .sort((one, other) => (one.key < other.key ? -1 : 1));
  const keys = new FieldNames(...sorted.map(({ key }) => key));
  const zeros = Object.fromEntries(sorted.map(({ name, codec }) => [name, codec.zero]));
  const zero = { ...constants, ...zeros } as T;
  return {
    zero,
    write(writer, value) {
      const values = value as Readonly<Record<string, unknown>>;
      writer.mapHeader(sorted.length);
      for (const { name, key, codec } of sorted) codec.write(writer.key(key), values[name]);
    },
    read(reader) {
      const values = { ...zero } as Record<string, unknown>;
      for (let left = reader.mapHeader(); left > 0; left -= 1) {
        const field = sorted[reader.fieldIndex(keys)];
        if (field === undefined) reader.skip();
        else values[field.name] = field.codec.read(reader);
      }
      return values as T;
    },
  };
}

/** UTF-8 text. Throws BAD_TEXT for anything else. */
export const text: Codec<string> = {
  zero: '',
  write: (writer, value) => void writer.text(value),
  read: (reader) => reader.text(),
};

/** Application-supplied text, in which invalid UTF-8 is replaced with U+FFFD. */
export const lossyText: Codec<string> = { ...text, read: (reader) => reader.lossyText() };

/**
 * Bytes that are safe to retain. `undefined` maps to nil, which Go distinguishes from an empty byte
 * string.
 */
export const bytes: Codec<Uint8Array | undefined> = {
  zero: undefined,
  write: (writer, value) => void writer.bytes(value),
  read: (reader) => reader.bytesToKeep(),
};

/** Like `bytes`, but always returns a view. Use it for messages that are handled immediately. */
export const bytesView: Codec<Uint8Array | undefined> = {
  ...bytes,
  read: (reader) => reader.bytes(),
};

const noBytes = new Uint8Array(0);

/** Bytes where nil is equivalent to an empty byte string. */
export const plainBytes: Codec<Uint8Array> = {
  zero: noBytes,
  write: (writer, value) => void writer.bytes(value),
  read: (reader) => reader.bytesToKeep() ?? noBytes,
};

export const bool: Codec<boolean> = {
  zero: false,
  write: (writer, value) => void writer.bool(value),
  read: (reader) => reader.bool(),
};

/** An unsigned integer, at most `max`. */
export function uint(max: number): Codec<number> {
  return {
    zero: 0,
    write: (writer, value) => void writer.uint(value),
    read: (reader) => reader.uint(max),
  };
}

export const u8 = uint(0xff);
export const u16 = uint(0xffff);
export const u32 = uint(0xffff_ffff);

/** A signed integer. */
export const int: Codec<number> = {
  zero: 0,
  write: (writer, value) => void writer.int(value),
  read: (reader) => reader.int(),
};

export const float64: Codec<number> = {
  zero: 0,
  write: (writer, value) => void writer.float64(value),
  read: (reader) => reader.float(),
};

export function listOf<T>(element: Codec<T>): Codec<readonly T[]> {
  return {
    zero: [],
    write(writer, values) {
      writer.arrayHeader(values.length);
      for (const value of values) element.write(writer, value);
    },
    read(reader) {
      const values: T[] = [];
      for (let left = reader.arrayHeader(); left > 0; left -= 1) values.push(element.read(reader));
      return values;
    },
  };
}

/** An optional value. `undefined` maps to nil. */
export function optional<T>(codec: Codec<T>): Codec<T | undefined> {
  return {
    zero: undefined,
    write(writer, value) {
      if (value === undefined) writer.nil();
      else codec.write(writer, value);
    },
    read: (reader) => (reader.tryNil() ? undefined : codec.read(reader)),
  };
}
