/**
 * Decodes parsed JSON or CBOR into the input of an operation, with decoders compiled from its shape (its
 * schema in AWS's model of the API). As on AWS, unknown members are ignored, null means absent, and the last
 * of duplicate members counts. A wrong JSON type causes a SerializationException with AWS's message, which
 * never contains the value.
 */
import { isUtf8 } from 'node:buffer';
import type { ListShape, MapShape, Shape, StructureShape } from '@lockholm/base/aws/shape';
import { ServiceError } from '@lockholm/base/errors';
import { isObject } from '@lockholm/base/text/json';
import { MAX_NAME_BYTES, measureJson, NAME_TOO_LONG } from '@lockholm/base/text/json-size';
import { decodeBase64 } from './base64.ts';

export type Decode<T = unknown> = (json: unknown) => T;
type Fields = Record<string, unknown>;

const INT32_MAX = 2 ** 31 - 1;
const MAX_TIME_MS = 8_640_000_000_000_000;

/** Returns a SerializationException. As on AWS, it has no message if the JSON itself is malformed. */
export const serialization = (message?: string): ServiceError =>
  new ServiceError('SerializationException', message);

/** Decoders for the types that JSON and CBOR represent differently. */
export interface Leaves {
  readonly blob: Decode;
  readonly timestamp: Decode;
}

/** Returns a decoder that checks types but not constraints (see validate.ts). It may modify its argument. */
export function compileDecoder(shape: StructureShape, leaves?: Leaves): Decode<Fields>;
export function compileDecoder(shape: Shape, leaves?: Leaves): Decode;
export function compileDecoder(shape: Shape, leaves: Leaves = jsonLeaves): Decode {
  switch (shape.type) {
    case 'string':
      return decodeString;
    case 'blob':
      return leaves.blob;
    case 'integer':
      return (json) => decodeNumber(json, 'an Integer', INT32_MAX);
    case 'long':
      return (json) => decodeNumber(json, 'a Long', Number.MAX_SAFE_INTEGER);
    case 'boolean':
      return decodeBoolean;
    case 'timestamp':
      return leaves.timestamp;
    case 'list':
      return listDecoder(shape, leaves);
    case 'map':
      return mapDecoder(shape, leaves);
    case 'structure':
      return structureDecoder(shape, leaves);
  }
}

function decodeString(json: unknown): string {
  if (typeof json !== 'string') throw mismatch(json, 'a String');
  // A lone surrogate has no UTF-8 form: two different encryption contexts would become the same bytes.
  if (!json.isWellFormed()) throw serialization('Invalid UTF-16 surrogate in a String');
  return json;
}

function decodeBlob(json: unknown): Buffer {
  if (typeof json !== 'string') throw mismatch(json, 'a Blob');
  const decoded = decodeBase64(json);
  if (typeof decoded === 'string') throw serialization(decoded);
  return decoded;
}

function decodeNumber(json: unknown, type: string, max: number): number {
  if (typeof json !== 'number' || !Number.isInteger(json) || Math.abs(json) > max) throw mismatch(json, type);
  return json;
}

function decodeBoolean(json: unknown): boolean {
  if (typeof json !== 'boolean') throw mismatch(json, 'a Boolean');
  return json;
}

/** Converts seconds since the epoch to milliseconds. Throws SerializationException for any other value. */
export function decodeTimestamp(json: unknown): number {
  if (typeof json !== 'number' || Math.abs(json * 1000) > MAX_TIME_MS) {
    throw mismatch(json, 'milliseconds since epoch');
  }
  return Math.round(json * 1000);
}

const jsonLeaves: Leaves = { blob: decodeBlob, timestamp: decodeTimestamp };

function listDecoder(shape: ListShape, leaves: Leaves): Decode {
  const member = compileDecoder(shape.member, leaves);
  return (json) => {
    if (!Array.isArray(json)) throw mismatch(json, 'list');
    return json.map((item) => (item === null ? null : member(item)));
  };
}

function mapDecoder(shape: MapShape, leaves: Leaves): Decode {
  const key = compileDecoder(shape.key, leaves);
  const value = compileDecoder(shape.value, leaves);
  return (json) => {
    if (!isObject(json)) throw mismatch(json, 'map');
    // Decode in place, because `__proto__` is an ordinary own property in objects from JSON.parse.
    for (const name of Object.keys(json)) {
      key(name);
      if (json[name] !== null) json[name] = value(json[name]);
    }
    return json;
  };
}

function structureDecoder(shape: StructureShape, leaves: Leaves): Decode<Fields> {
  const names = Object.keys(shape.members);
  const inherited = names.find((name) => name in Object.prototype);
  if (inherited !== undefined) throw new TypeError(`member ${inherited} is a property of every object`);
  const decoders = Object.values(shape.members).map((member) => compileDecoder(member, leaves));
  return (json) => {
    if (!isObject(json)) throw mismatch(json, 'structure');
    const out: Fields = {};
    for (let i = 0; i < names.length; i++) {
      const name = names[i] as string;
      const item = json[name];
      if (item !== undefined && item !== null) out[name] = (decoders[i] as Decode)(item);
    }
    return out;
  };
}

/**
 * Returns AWS's SerializationException for a value of the wrong type. The message never includes the value.
 */
export function mismatch(json: unknown, wanted: string): ServiceError {
  if (Array.isArray(json)) return serialization('Start of list found where not expected');
  if (typeof json === 'object') return serialization('Start of structure or map found where not expected.');
  if (wanted === 'list' || wanted === 'map') return serialization(`Expected ${wanted} or null`);
  if (wanted === 'structure') return serialization('Expected null');
  return serialization(`${tokenName(json)} can not be converted to ${wanted}`);
}

function tokenName(json: unknown): string {
  if (typeof json === 'boolean') return json ? 'TRUE_VALUE' : 'FALSE_VALUE';
  if (typeof json === 'number') return Number.isInteger(json) ? 'NUMBER_VALUE' : 'DECIMAL_VALUE';
  return 'STRING_VALUE';
}

/** The maximum number of names and values in a body. Parsing costs far more per value than per byte. */
export const MAX_VALUES = 20_000;
export const tooManyValues = (max: number, advice = ''): ServiceError =>
  serialization(`The request has more than ${max} names and values.${advice}`);

/** Parses a UTF-8 JSON body. As on AWS, malformed JSON causes a SerializationException without a message. */
export function parseBody(body: Buffer, maxValues = MAX_VALUES): unknown {
  if (!isUtf8(body)) throw serialization();
  if (body.length > Math.min(maxValues, MAX_NAME_BYTES)) {
    const { values, longestName } = measureJson(body);
    if (values > maxValues)
      throw tooManyValues(maxValues, ' The operator can raise this limit with --json-values.');
    if (longestName > MAX_NAME_BYTES) throw serialization(NAME_TOO_LONG);
  }
  try {
    return JSON.parse(body.toString());
  } catch {
    throw serialization();
  }
}
