/**
 * Parses and formats PKCS #11 key attributes in cloudhsm-cli's notation, such as `wrap-with-trusted=true` and
 * `id=0x01`.
 */

import {
  type AttributeName,
  type AttributeValues,
  attributeKind,
  attributeName,
  decodeNumber,
  decodeTemplate,
  type Template,
} from '@lockholm/keys/hsm/protocol/attributes';
import { curves } from '@lockholm/keys/hsm/protocol/mechanisms';
import { CKA, CKK, CKO } from '@lockholm/keys/pkcs11/constants';
import { InvalidArgumentError, Option } from 'commander';

/** An attribute's values, by their names on the command line. */
type Words = Readonly<Record<string, number | Buffer>>;

const parameters = (curve: keyof typeof curves): Buffer => Buffer.from(curves[curve].parameters, 'hex');

/** CKA_EC_PARAMS by the name of the curve. */
export const curveNames = {
  secp256r1: parameters('prime256v1'),
  prime256v1: parameters('prime256v1'),
  secp256k1: parameters('secp256k1'),
  secp384r1: parameters('secp384r1'),
  secp521r1: parameters('secp521r1'),
  ed25519: parameters('ed25519'),
} as const;

/** The attributes whose name on the command line is not derived from their PKCS #11 name. */
const renamed: Partial<Record<AttributeName, string>> = {
  VALUE_LEN: 'key-length-bytes',
  MODULUS_BITS: 'modulus-size-bits',
  EC_PARAMS: 'curve',
};
const words: Partial<Record<AttributeName, Words>> = {
  CLASS: {
    data: CKO.DATA,
    certificate: CKO.CERTIFICATE,
    'public-key': CKO.PUBLIC_KEY,
    'private-key': CKO.PRIVATE_KEY,
    'secret-key': CKO.SECRET_KEY,
  },
  KEY_TYPE: {
    rsa: CKK.RSA,
    ec: CKK.EC,
    'ec-edwards': CKK.EC_EDWARDS,
    aes: CKK.AES,
    'generic-secret': CKK.GENERIC_SECRET,
  },
  EC_PARAMS: curveNames,
};

const wordFor = (name: AttributeName): string => renamed[name] ?? name.toLowerCase().replaceAll('_', '-');
/** Whether the attribute can be given and shown as text. */
const hasText = (name: AttributeName): boolean =>
  name !== 'VALUE' && !['template', 'numbers'].includes(attributeKind(CKA[name]));

/** Parses `NAME=VALUE`, and adds it to the attributes in `before`. Throws InvalidArgumentError. */
export function parseAttribute(given: string, before: AttributeValues = {}): AttributeValues {
  const [, word, text = ''] = /^([^=]*)=(.*)$/s.exec(given) ?? [];
  const name = (Object.keys(CKA) as AttributeName[]).find((each) => wordFor(each) === word && hasText(each));
  if (name === undefined)
    throw new InvalidArgumentError(
      'It takes NAME=VALUE, with a name that `key list --verbose --json` shows.',
    );
  const { value, expected } = parseValue(name, text);
  if (value === undefined) throw new InvalidArgumentError(`${word} takes ${expected}.`);
  return { ...before, [name]: value };
}

function parseValue(name: AttributeName, text: string) {
  const choices = words[name];
  const kind = attributeKind(CKA[name]);
  if (choices)
    return { value: new Map(Object.entries(choices)).get(text), expected: Object.keys(choices).join(', ') };
  if (kind === 'flag')
    return { value: /^(?:true|false)$/.test(text) ? text === 'true' : undefined, expected: 'true or false' };
  if (kind === 'number')
    return { value: /^[0-9]{1,9}$/.test(text) ? Number(text) : undefined, expected: 'a number' };
  if (name === 'LABEL') return { value: text, expected: 'text' };
  const isHex = /^0x[0-9a-f]*$/i.test(text) && text.length % 2 === 0;
  return {
    value: isHex ? Buffer.from(text.slice(2), 'hex') : undefined,
    expected: 'bytes in hexadecimal, such as 0x01ab',
  };
}

/** Returns an option that takes any number of attributes. */
export const attributesOption = <Flag extends string>(flag: Flag, of: string) =>
  new Option(`${flag} <name=value...>`, `attributes of ${of}, such as sign=true id=0x01`).argParser(
    parseAttribute,
  );

/** Returns attributes as cloudhsm-cli shows them. */
export function showAttributes(attributes: Template): Readonly<Record<string, string | number | boolean>> {
  return Object.fromEntries(
    attributes.flatMap(({ type, value }) => {
      const name = attributeName(type);
      return name === undefined || !hasText(name)
        ? []
        : [[wordFor(name), showValue(name, Buffer.from(value))]];
    }),
  );
}

/** Returns the nested templates that are not empty, such as `unwrap-template`. */
export const showTemplates = (attributes: Template) =>
  Object.fromEntries(
    attributes.flatMap(({ type, value }) => {
      const name = attributeName(type);
      if (name === undefined || attributeKind(type) !== 'template' || value.length === 0) return [];
      return [[wordFor(name), showAttributes(decodeTemplate(value))] as const];
    }),
  );

/** Returns a text such as `sensitive=true extractable=false`. */
export const templateText = (shown: ReturnType<typeof showAttributes>): string =>
  Object.entries(shown)
    .map((each) => each.join('='))
    .join(' ');

function showValue(name: AttributeName, value: Buffer): string | number | boolean {
  const kind = attributeKind(CKA[name]);
  if (kind === 'flag') return value[0] === 1;
  if (name === 'LABEL') return value.toString();
  const isIt = (each: number | Buffer) =>
    typeof each === 'number' ? each === decodeNumber(value) : each.equals(value);
  const word = Object.entries(words[name] ?? {}).find(([, each]) => isIt(each))?.[0];
  return word ?? (kind === 'number' ? decodeNumber(value) : `0x${value.toString('hex')}`);
}
