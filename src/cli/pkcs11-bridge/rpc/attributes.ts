/**
 * Converts PKCS #11 attributes between p11-kit's encoding and the HSMs'. Only 64-bit applications are
 * supported.
 */

import type { Reader, Writer } from '@lockholm/base/wire/codec';
import {
  type AttributeKind,
  attributeKind,
  decodeTemplate,
  encodeTemplate,
  NUMBER_SIZE,
  type Template,
} from '@lockholm/keys/hsm/protocol/attributes';
import { CKA, results } from '@lockholm/keys/pkcs11/constants';
import { CallError, type ResultName } from '../errors.ts';
import { type Argument, NULL_LENGTH, type Returned, readBytes } from './values.ts';

/**
 * The most attributes in a list. An object has at most 12 KiB, so this also bounds a reply that repeats one
 * value.
 */
const MAX_ATTRIBUTES = 256;
/** The size of a CK_ATTRIBUTE in the application. */
const ATTRIBUTE_SIZE = 24;

/**
 * The attributes whose encoding in p11-kit differs from `attributeKind`, by CKA number. p11-kit sends
 * CKA_DESTROYABLE as bytes, and has encodings for attributes of pkcs11t.h that the HSMs do not support.
 */
const otherKinds = new Map<number, AttributeKind>([
  [CKA.DESTROYABLE, 'bytes'],
  ...[0x200, 0x301, 0x302, 0x405].map((type) => [type, 'flag'] as const),
  ...[0x88, 0x133, 0x134, 0x160, 0x201, 0x300, 0x400, 0x401, 0x402, 0x403, 0x404, 0x406, 0x500].map(
    (type) => [type, 'number'] as const,
  ),
]);
const kindOf = (type: number): AttributeKind => otherKinds.get(type) ?? attributeKind(type);

function readList<T>(reader: Reader, readItem: () => T): T[] {
  const length = reader.u32();
  if (length > MAX_ATTRIBUTES)
    throw new CallError('CKR_ARGUMENTS_BAD', `a template has at most ${MAX_ATTRIBUTES} attributes`);
  return Array.from({ length }, readItem);
}

const invalidValue = (): CallError => new CallError('CKR_ATTRIBUTE_VALUE_INVALID');

const readTemplate = (reader: Reader, isNested: boolean): Template =>
  readList(reader, () => {
    const type = reader.u32();
    if (reader.u8() === 0) throw invalidValue();
    const length = reader.u32();
    const kind = kindOf(type);
    if (kind === 'template') {
      if (isNested) throw invalidValue();
      return { type, value: encodeTemplate(readTemplate(reader, true)) };
    }
    const value = valueReaders[kind](reader);
    if (value.length !== length) throw invalidValue();
    return { type, value };
  });

const valueReaders = {
  flag: (reader: Reader) => reader.raw(1),
  number: (reader: Reader) => reader.raw(NUMBER_SIZE),
  numbers: (reader: Reader) => reader.raw(reader.u32() * NUMBER_SIZE),
  bytes: readBytes,
};

export const template: Argument<Template> = {
  signature: 'aA',
  read: (reader) => readTemplate(reader, false),
};

/** An attribute that the application asks for. A `capacity` of 0 asks only for its size. */
export interface RequestedAttribute {
  readonly type: number;
  readonly capacity: number;
  /** The buffers for the attributes of a nested template. */
  readonly nested: readonly RequestedAttribute[];
}

const readRequestedAttributes = (reader: Reader, canNest: boolean): readonly RequestedAttribute[] =>
  readList(reader, () => {
    const type = reader.u32();
    const capacity = reader.u32();
    const hasNested = canNest && capacity > 0 && kindOf(type) === 'template';
    return { type, capacity, nested: hasNested ? readRequestedAttributes(reader, false) : [] };
  });

/** The argument of C_GetAttributeValue: the attributes that the application asks for. */
export const wanted: Argument<readonly RequestedAttribute[]> = {
  signature: 'fA',
  read: (reader, version) => readRequestedAttributes(reader, version > 0),
};

/** A requested attribute with its value, or with the error code that explains why it has none. */
export interface Found extends RequestedAttribute {
  readonly value: Uint8Array | ResultName;
}

/**
 * The reply of C_GetAttributeValue: the attributes, then the return value. The function fills in the other
 * attributes even if one fails.
 */
export const found: Returned<readonly Found[]> = {
  signature: 'aAu',
  write(writer, attributes) {
    const failure = writeAttributes(writer, attributes);
    writer.u64(failure === undefined ? 0 : results[failure]);
  },
};

/** Writes the attributes, and returns the first error code, if any. */
function writeAttributes(writer: Writer, attributes: readonly Found[]): ResultName | undefined {
  writer.u32(attributes.length);
  return attributes.map((attribute) => writeAttribute(writer, attribute)).find(Boolean);
}

function writeAttribute(writer: Writer, { type, capacity, nested, value }: Found): ResultName | undefined {
  const omit = (failure: ResultName): ResultName => {
    writer.u8(0);
    return failure;
  };
  writer.u32(type);
  if (typeof value === 'string') return omit(value);
  const kind = kindOf(type);
  const members = kind === 'template' ? decodeTemplate(value) : undefined;
  const length = members === undefined ? value.length : members.length * ATTRIBUTE_SIZE;
  // Check the buffer's size here. p11-kit's client does not check the buffers of nested attributes, and would
  // write past their end.
  if (capacity > 0 && capacity < length) return omit('CKR_BUFFER_TOO_SMALL');
  writer.u8(1);
  writer.u32(length);
  if (members !== undefined) {
    const filled = members.map((each, i) => ({ ...each, capacity: nested[i]?.capacity ?? 0, nested: [] }));
    return writeAttributes(writer, capacity === 0 ? [] : filled);
  }
  if (kind === 'numbers') writer.u32(length / NUMBER_SIZE);
  if (kind !== 'bytes') writer.raw(value);
  else if (capacity > 0) writer.bytes(value);
  else writer.u32(NULL_LENGTH);
  return undefined;
}
