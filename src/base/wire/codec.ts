/**
 * The binary codec for messages between Lockholm's processes, and for the files of HSMs. One `Field`
 * definition provides the encoder, the decoder and the TypeScript type.
 *
 * Integers are big-endian. Bytes and text are prefixed by a u32 length, and a list by a u32 count. A decoder
 * MUST consume its input exactly, and throws FrameError otherwise.
 */

/** Thrown if encoded input is malformed. */
export class FrameError extends Error {
  override readonly name = 'FrameError';
}

export const WRITER_SIZE = 64 * 1024;

/** An output buffer that grows as needed, and erases the memory that it discards. */
export class Writer {
  #buffer = Buffer.allocUnsafe(WRITER_SIZE);
  #at = 0;

  get length(): number {
    return this.#at;
  }
  /** Makes room for `size` bytes at the end, and returns their offset. */
  reserve(size: number): number {
    const at = this.#at;
    if (at + size > this.#buffer.length) {
      const grown = Buffer.allocUnsafe(Math.max(this.#buffer.length * 2, at + size));
      this.#buffer.copy(grown, 0, 0, at);
      this.#buffer.fill(0, 0, at);
      this.#buffer = grown;
    }
    this.#at = at + size;
    return at;
  }
  u8(value: number): void {
    const at = this.reserve(1);
    this.#buffer[at] = value;
  }
  u32(value: number): void {
    const at = this.reserve(4);
    this.#buffer.writeUInt32BE(value, at);
  }
  u64(value: number): void {
    this.u32(Math.floor(value / 0x1_0000_0000));
    this.u32(value >>> 0);
  }
  bytes(value: Uint8Array): void {
    this.u32(value.length);
    this.raw(value);
  }
  /** Writes bytes without their length. */
  raw(value: Uint8Array): void {
    const at = this.reserve(value.length);
    this.#buffer.set(value, at);
  }
  text(value: string): void {
    const size = Buffer.byteLength(value);
    this.u32(size);
    const at = this.reserve(size);
    this.#buffer.write(value, at);
  }
  patchU32(at: number, value: number): void {
    this.#buffer.writeUInt32BE(value, at);
  }
  /** Discards and erases everything from offset `at` on. */
  truncate(at: number): void {
    this.#buffer.fill(0, at, this.#at);
    this.#at = at;
  }
  /**
   * Returns the current buffer, which begins with the written bytes, and continues at offset 0 of `memory`.
   */
  exchange(memory: Buffer<ArrayBuffer>): Buffer<ArrayBuffer> {
    const written = this.#buffer;
    this.#buffer = memory;
    this.#at = 0;
    return written;
  }
  /** Returns a copy of the written bytes, then erases and resets the buffer. */
  take(): Buffer {
    const out = Buffer.from(this.#buffer.subarray(0, this.#at));
    this.#buffer.fill(0, 0, this.#at);
    this.#at = 0;
    return out;
  }
}

/** Reads fields from a range of a buffer. Throws FrameError instead of reading past its end. */
export class Reader {
  readonly #buffer: Buffer;
  #at: number;
  readonly #end: number;

  constructor(buffer: Buffer, start = 0, end: number = buffer.length) {
    this.#buffer = buffer;
    this.#at = start;
    this.#end = end;
  }
  #take(size: number): number {
    const at = this.#at;
    if (size > this.#end - at) throw new FrameError('a field runs past the end of its frame');
    this.#at = at + size;
    return at;
  }
  u8(): number {
    const at = this.#take(1);
    return this.#buffer.readUInt8(at);
  }
  u32(): number {
    const at = this.#take(4);
    return this.#buffer.readUInt32BE(at);
  }
  u64(): number {
    const value = this.u32() * 0x1_0000_0000 + this.u32();
    if (!Number.isSafeInteger(value)) throw new FrameError('an integer is too large');
    return value;
  }
  /** Returns a view into the frame's buffer. Copy it to keep it. */
  bytes(): Buffer {
    return this.raw(this.u32());
  }
  /** Like `bytes`, for a field whose size is known. */
  raw(size: number): Buffer {
    const at = this.#take(size);
    return this.#buffer.subarray(at, at + size);
  }
  text(): string {
    const size = this.u32();
    const at = this.#take(size);
    return this.#buffer.toString('utf8', at, at + size);
  }
  get isAtEnd(): boolean {
    return this.#at === this.#end;
  }
  end(): void {
    if (!this.isAtEnd) throw new FrameError('bytes left over at the end of a frame');
  }
}

/** The encoding of values of type `T`. */
export interface Field<T> {
  write(writer: Writer, value: T): void;
  read(reader: Reader): T;
  /** Zeroes the secret parts of a value after it was written. Absent if the field has none. */
  erase?(value: T): void;
}
export type FieldType<F> = F extends Field<infer T> ? T : never;
/** A member that may be absent. */
export interface OptionalField<T> extends Field<T | undefined> {
  readonly optional: true;
}

export const u8: Field<number> = { write: (w, v) => w.u8(v), read: (r) => r.u8() };
export const u32: Field<number> = { write: (w, v) => w.u32(v), read: (r) => r.u32() };
/** An integer of up to 2^53 - 1, in 8 bytes. */
export const u64: Field<number> = { write: (w, v) => w.u64(v), read: (r) => r.u64() };
export const bytes: Field<Uint8Array> = { write: (w, v) => w.bytes(v), read: (r) => r.bytes() };
/**
 * Like `bytes`, but an engine that sends the value erases it after writing it. Use it for all confidential
 * bytes in a reply.
 */
export const secret: Field<Uint8Array> = { ...bytes, erase: (v) => void v.fill(0) };
export const text: Field<string> = { write: (w, v) => w.text(v), read: (r) => r.text() };
export const flag: Field<boolean> = {
  write: (w, v) => w.u8(v ? 1 : 0),
  read: (r) => {
    const value = r.u8();
    if (value > 1) throw new FrameError('a flag is neither 0 nor 1');
    return value === 1;
  },
};

/** Defines a field whose decoding refuses invalid values. */
export const checked = <T>(field: Field<T>, what: string, isValid: (value: T) => boolean): Field<T> => ({
  ...field,
  read(reader) {
    const value = field.read(reader);
    if (!isValid(value)) throw new FrameError(`no ${what}`);
    return value;
  },
});

/** Defines a field that is encoded as a presence flag, followed by the value if there is one. */
export const optional = <T>(field: Field<T>): OptionalField<T> => ({
  optional: true,
  write(writer, value) {
    flag.write(writer, value !== undefined);
    if (value !== undefined) field.write(writer, value);
  },
  read: (reader) => (flag.read(reader) ? field.read(reader) : undefined),
});

/** Defines an optional field that ends a record. It has no presence flag, so earlier records stay valid. */
export const trailing = <T>(field: Field<T>): OptionalField<T> => ({
  optional: true,
  write(writer, value) {
    if (value !== undefined) field.write(writer, value);
  },
  read: (reader) => (reader.isAtEnd ? undefined : field.read(reader)),
});

type Fields = Record<string, Field<never> | Field<unknown>>;
type OptionalNames<F> = { [K in keyof F]: F[K] extends OptionalField<infer _> ? K : never }[keyof F];
type StructOf<F> = { readonly [K in Exclude<keyof F, OptionalNames<F>>]: FieldType<F[K]> } & {
  readonly [K in OptionalNames<F>]?: FieldType<F[K]>;
};

/** Defines a field whose members are encoded in declaration order, without names. */
export function struct<const F extends Fields>(fields: F): Field<StructOf<F>> {
  type T = StructOf<F>;
  const entries = Object.entries(fields) as [keyof F & string, Field<unknown>][];
  const secrets = entries.filter(([, { erase }]) => erase !== undefined);
  return {
    ...(secrets.length > 0 && {
      erase(value: T) {
        for (const [name, field] of secrets) field.erase?.(value[name as keyof T]);
      },
    }),
    write(writer, value) {
      for (const [name, field] of entries) field.write(writer, value[name as keyof T]);
    },
    read(reader) {
      const out: Record<string, unknown> = {};
      for (const [name, field] of entries) {
        const value = field.read(reader);
        if (value !== undefined) out[name] = value;
      }
      return out as T;
    },
  };
}

const LIST_MAX = 100_000;

/** Defines a field that is encoded as a u32 count and the items. Decoding refuses more than `max` items. */
export function list<T>(item: Field<T>, max = LIST_MAX): Field<readonly T[]> {
  const { erase } = item;
  return {
    ...(erase !== undefined && { erase: (value: readonly T[]) => value.forEach(erase) }),
    write(writer, value) {
      writer.u32(value.length);
      for (const each of value) item.write(writer, each);
    },
    read(reader) {
      const count = reader.u32();
      if (count > max) throw new FrameError('a list is too long');
      const out: T[] = [];
      for (let i = 0; i < count; i += 1) out.push(item.read(reader));
      return out;
    },
  };
}
