/**
 * The attributes of objects (PKCS #11 v3.1, section 4), as they are sent and stored. A value is encoded by
 * the kind of its attribute:
 * - `flag`: one byte, 0 or 1.
 * - `number`: 8 bytes, big-endian. All bits are set for CK_UNAVAILABLE_INFORMATION.
 * - `numbers`: several such numbers.
 * - `template`: a `template` field, without nested templates. An empty template has no bytes.
 * - `bytes`: as in PKCS #11.
 */

import {
  bytes,
  type FieldType,
  FrameError,
  list,
  Reader,
  struct,
  u32,
  Writer,
} from '@lockholm/base/wire/codec';
import { CKA } from '../../pkcs11/constants.ts';
import { HsmError } from './errors.ts';

export const template = list(struct({ type: u32, value: bytes }));
export type Template = FieldType<typeof template>;
export type AttributeName = keyof typeof CKA;

const namesByKind = {
  flag: [
    'TOKEN',
    'PRIVATE',
    'TRUSTED',
    'SENSITIVE',
    'ENCRYPT',
    'DECRYPT',
    'WRAP',
    'UNWRAP',
    'SIGN',
    'SIGN_RECOVER',
    'VERIFY',
    'VERIFY_RECOVER',
    'DERIVE',
    'EXTRACTABLE',
    'LOCAL',
    'NEVER_EXTRACTABLE',
    'ALWAYS_SENSITIVE',
    'MODIFIABLE',
    'COPYABLE',
    'DESTROYABLE',
    'ALWAYS_AUTHENTICATE',
    'WRAP_WITH_TRUSTED',
  ],
  number: [
    'CLASS',
    'CERTIFICATE_TYPE',
    'CERTIFICATE_CATEGORY',
    'KEY_TYPE',
    'MODULUS_BITS',
    'VALUE_LEN',
    'KEY_GEN_MECHANISM',
  ],
  numbers: ['ALLOWED_MECHANISMS'],
  template: ['WRAP_TEMPLATE', 'UNWRAP_TEMPLATE', 'DERIVE_TEMPLATE'],
} as const satisfies Record<string, readonly AttributeName[]>;

export type AttributeKind = keyof typeof namesByKind | 'bytes';
export type FlagName = (typeof namesByKind.flag)[number];

const names = new Map<number, AttributeName>(
  Object.entries(CKA).map(([name, type]) => [type, name as AttributeName]),
);
const kinds = new Map<number, AttributeKind>(
  Object.entries(namesByKind).flatMap(([kind, each]) =>
    each.map((name) => [CKA[name], kind as AttributeKind] as const),
  ),
);

/** Returns the name of an attribute without `CKA_`, or undefined if HSMs do not know it. */
export const attributeName = (type: number): AttributeName | undefined => names.get(type);
/** Returns how the value of an attribute is encoded. Unknown attributes are bytes. */
export const attributeKind = (type: number): AttributeKind => kinds.get(type) ?? 'bytes';

export const NUMBER_SIZE = 8;

/** A string stands for its bytes in UTF-8, and the number -1 for CK_UNAVAILABLE_INFORMATION. */
export type AttributeValue = boolean | number | string | Uint8Array;
export type AttributeValues = { readonly [Name in AttributeName]?: AttributeValue | undefined };

/** Encodes a flag, a number or a string. Bytes are returned as they are. */
export function encodeAttribute(value: AttributeValue): Uint8Array {
  if (typeof value === 'boolean') return Buffer.of(Number(value));
  if (typeof value === 'string') return Buffer.from(value);
  if (typeof value !== 'number') return value;
  const out = Buffer.alloc(NUMBER_SIZE);
  out.writeBigInt64BE(BigInt(value));
  return out;
}

/** Decodes the number at `offset` of a value. The value MUST be long enough. */
export const decodeNumber = (value: Uint8Array, offset = 0): number =>
  Number(new DataView(value.buffer, value.byteOffset, value.length).getBigInt64(offset));

/** Builds a template, such as `templateOf({ CLASS: CKO.SECRET_KEY, LABEL: 'a', TOKEN: true })`. */
export const templateOf = (values: AttributeValues): Template =>
  Object.entries(values).flatMap(([name, value]) =>
    value === undefined ? [] : [{ type: CKA[name as AttributeName], value: encodeAttribute(value) }],
  );

/** Returns the value of an attribute in a template, or undefined. */
export const valueIn = (attributes: Template, name: AttributeName): Uint8Array | undefined =>
  attributes.find(({ type }) => type === CKA[name])?.value;

/** Encodes the value of an attribute of kind `template`. */
export function encodeTemplate(attributes: Template): Buffer {
  if (attributes.length === 0) return Buffer.alloc(0);
  const writer = new Writer();
  template.write(writer, attributes);
  return writer.take();
}

/** Parses the result of `encodeTemplate`. Throws `attribute-value`. */
export function decodeTemplate(value: Uint8Array): Template {
  if (value.length === 0) return [];
  try {
    const reader = new Reader(Buffer.from(value));
    const attributes = template.read(reader);
    reader.end();
    return attributes;
  } catch (error) {
    throw error instanceof FrameError
      ? new HsmError('attribute-value', 'a nested template is malformed')
      : error;
  }
}
