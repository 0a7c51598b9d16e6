/**
 * Validates and reads PKCS #11 templates: the lists of attributes with which clients describe keys and other
 * objects.
 */
import { isUtf8 } from 'node:buffer';
import { CKA } from '../../pkcs11/constants.ts';
import {
  type AttributeName,
  type AttributeValues,
  attributeKind,
  attributeName,
  decodeNumber,
  decodeTemplate,
  type FlagName,
  NUMBER_SIZE,
  type Template,
  templateOf,
} from '../protocol/attributes.ts';
import { HsmError, type HsmErrorCode } from '../protocol/errors.ts';
import { MAX_LABEL_SIZE, MAX_OBJECT_SIZE } from '../protocol/values.ts';

export type Attributes = ReadonlyMap<AttributeName, Uint8Array>;

const MAX_ATTRIBUTES = 128;

/** Returns an error about one attribute, such as "CKA_LABEL has an invalid value". */
export const attributeError = (code: HsmErrorCode, name: AttributeName, problem: string): HsmError =>
  new HsmError(code, `CKA_${name} ${problem}`);

export const isSame = (a: Uint8Array | undefined, b: Uint8Array): boolean =>
  a !== undefined && Buffer.compare(a, b) === 0;

/**
 * Validates a client's template and returns its attributes by name. The values share memory with the
 * template. Throws `attribute-type`, `attribute-value` or `template-inconsistent`.
 */
export function parseTemplate(template: Template, isNested = false): Map<AttributeName, Uint8Array> {
  requireSize(template);
  const parsed = new Map<AttributeName, Uint8Array>();
  for (const { type, value } of template) {
    const name = attributeName(type);
    if (name === undefined)
      throw new HsmError('attribute-type', `the attribute 0x${type.toString(16)} is not supported`);
    if (!isWellFormed(name, value, isNested))
      throw attributeError('attribute-value', name, 'has an invalid value');
    if (!isSame(parsed.get(name) ?? value, value))
      throw attributeError('template-inconsistent', name, 'has two values');
    parsed.set(name, value);
  }
  return parsed;
}

/** Throws `attribute-value` unless the attributes fit into one object. */
export function requireSize(template: Template): void {
  if (
    template.length > MAX_ATTRIBUTES ||
    template.reduce((size, { value }) => size + value.length, 0) > MAX_OBJECT_SIZE
  )
    throw new HsmError('attribute-value', 'the attributes of an object have at most 8 KiB');
}

function isWellFormed(name: AttributeName, value: Uint8Array, isNested: boolean): boolean {
  switch (attributeKind(CKA[name])) {
    case 'flag':
      return value.length === 1 && (value[0] === 0 || value[0] === 1);
    case 'number':
      return value.length === NUMBER_SIZE;
    case 'numbers':
      return value.length % NUMBER_SIZE === 0;
    case 'template':
      return !isNested && parseTemplate(decodeTemplate(value), true) !== undefined;
    case 'bytes':
      // A label must not have control characters, because it is shown in the terminals of other users.
      if (name === 'LABEL')
        return value.length <= MAX_LABEL_SIZE && isUtf8(value) && !/\p{Cc}/u.test(textOf(value));
      return (name !== 'START_DATE' && name !== 'END_DATE') || /^(?:[0-9]{8})?$/.test(textOf(value));
  }
}

export const textOf = (value: Uint8Array | undefined): string => Buffer.from(value ?? []).toString();

/**
 * Converts a template that was validated before. Throws `state` for an attribute that this version does not
 * know.
 */
export const fromTemplate = (template: Template): Attributes =>
  new Map(
    template.map(({ type, value }) => {
      const name = attributeName(type);
      if (name === undefined) throw new HsmError('state', 'the object was created by a newer version');
      return [name, value];
    }),
  );

/** Returns a template with copies of the values. */
export const toTemplate = (attributes: Attributes): Template =>
  [...attributes].map(([name, value]) => ({ type: CKA[name], value: Uint8Array.from(value) }));

export const attributesOf = (values: AttributeValues): Attributes => fromTemplate(templateOf(values));

/** Whether a boolean attribute is true. An absent attribute counts as false. */
export const isSet = (attributes: Attributes, name: FlagName): boolean => attributes.get(name)?.[0] === 1;

/** Returns an attribute's value. Throws `template-incomplete` if it is absent. */
export function required(attributes: Attributes, name: AttributeName): Uint8Array {
  const value = attributes.get(name);
  if (value === undefined) throw attributeError('template-incomplete', name, 'is missing');
  return value;
}

/** Returns a numeric attribute's value. Throws `template-incomplete` if it is absent. */
export const numberOf = (attributes: Attributes, name: AttributeName): number =>
  decodeNumber(required(attributes, name));

/** Returns the attributes in a nested template. The result is empty if the template is absent. */
export const nested = (
  attributes: Attributes,
  name: 'WRAP_TEMPLATE' | 'UNWRAP_TEMPLATE' | 'DERIVE_TEMPLATE',
): Attributes => fromTemplate(decodeTemplate(attributes.get(name) ?? new Uint8Array()));

/**
 * Adds the attributes that a key imposes on the keys that it unwraps or derives. Throws
 * `template-inconsistent`.
 */
export function impose(given: Map<AttributeName, Uint8Array>, imposed: Attributes): void {
  for (const [name, value] of imposed) {
    if (!isSame(given.get(name) ?? value, value))
      throw attributeError(
        'template-inconsistent',
        name,
        'differs from the value that the parent key imposes',
      );
    given.set(name, value);
  }
}

/** Whether an object has every attribute of a template. */
export const matches = (attributes: Attributes, template: Template): boolean =>
  template.every(({ type, value }) => isSame(attributes.get(attributeName(type) as AttributeName), value));
