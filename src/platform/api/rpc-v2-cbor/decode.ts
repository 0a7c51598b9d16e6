/**
 * Decodes requests of the Smithy RPC v2 CBOR protocol. It uses maps with text keys, byte strings for blobs,
 * and tag 1 for timestamps.
 */

import type { StructureShape } from '@lockholm/base/aws/shape';
import { ServiceError } from '@lockholm/base/errors';
import { MAX_NAME_BYTES, NAME_TOO_LONG } from '@lockholm/base/text/json-size';
import { decode, Tokenizer } from 'cborg';
import {
  compileDecoder,
  decodeTimestamp,
  type Leaves,
  MAX_VALUES,
  mismatch,
  serialization,
  tooManyValues,
} from '../json/decode.ts';
import type { Fields } from '../services.ts';

/** The CBOR tag for a time in seconds since the epoch (RFC 8949, section 3.4.2). */
export const EPOCH_TAG = 1;

class EpochTime {
  readonly seconds: unknown;
  constructor(seconds: unknown) {
    this.seconds = seconds;
  }
}

/** The decoders for the two types that CBOR represents differently from JSON. */
const leaves: Leaves = {
  blob(value) {
    if (!(value instanceof Uint8Array)) throw mismatch(value, 'a Blob');
    return value;
  },
  timestamp: (value) => decodeTimestamp(value instanceof EpochTime ? value.seconds : value),
};

/** Returns a body decoder that throws SerializationException. An empty body is an input without members. */
export function compileBody(shape: StructureShape): (body: Buffer) => Fields {
  const read = compileDecoder(shape, leaves);
  return (body) => read(body.length === 0 ? {} : parse(body));
}

function parse(body: Buffer): unknown {
  try {
    if (body.length > MAX_VALUES) checkValueCount(body);
    const options = { useMaps: true, rejectInvalidUtf8: true, tags: { [EPOCH_TAG]: epochTime } };
    return withObjects(decode(body, options));
  } catch (error) {
    throw error instanceof ServiceError ? error : serialization();
  }
}

function checkValueCount(body: Buffer): void {
  const tokens = new Tokenizer(body, { allowBigInt: true });
  for (let count = 0; !tokens.done(); tokens.next())
    if (++count > MAX_VALUES) throw tooManyValues(MAX_VALUES);
}

const epochTime = (content: () => unknown): EpochTime => new EpochTime(content());

/** Converts decoded Maps to objects, in which `__proto__` is a key like any other. */
function withObjects(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withObjects);
  if (!(value instanceof Map)) return value;
  const entries = [...value].map(([key, member]): [string, unknown] => {
    if (typeof key !== 'string') throw new TypeError('a key is not text');
    if (key.length > MAX_NAME_BYTES) throw serialization(NAME_TOO_LONG);
    return [key, withObjects(member)];
  });
  return Object.fromEntries(entries);
}
