/**
 * Decodes a request of the AWS query protocol (a parsed form) into the input of an operation, with decoders
 * compiled from its shape (its schema in AWS's model of the API). Unknown parameters are ignored.
 */

import type { ListShape, MapShape, Shape, StructureShape } from '@lockholm/base/aws/shape';
import { ServiceError } from '@lockholm/base/errors';
import { decodeBase64 } from '../json/base64.ts';
import type { Fields } from '../services.ts';
import type { Dialect, FormNode } from './form.ts';

type Decode<T = unknown> = (node: FormNode) => T;

/**
 * Returns a decoder that throws MalformedInput for a value of the wrong type. It does not check constraints.
 */
export const compileForm = (shape: StructureShape, dialect: Dialect = 'query'): Decode<Fields> =>
  structureDecoder(shape, dialect);

function compile(shape: Shape, dialect: Dialect): Decode {
  switch (shape.type) {
    case 'string':
      return text;
    case 'blob':
      return blob;
    case 'integer':
    case 'long':
      return integer;
    case 'boolean':
      return boolean;
    case 'timestamp':
      return timestamp;
    case 'list':
      return listDecoder(shape, dialect);
    case 'map':
      return mapDecoder(shape, dialect);
    case 'structure':
      return structureDecoder(shape, dialect);
  }
}

const text: Decode<string> = ({ value }) => {
  if (value === undefined) throw malformed();
  return value;
};

const blob: Decode = (node) => {
  const bytes = decodeBase64(text(node));
  if (typeof bytes === 'string') throw malformed();
  return bytes;
};

const integer: Decode = (node) => {
  const value = /^-?[0-9]{1,15}$/.test(text(node)) ? Number(text(node)) : Number.NaN;
  if (!Number.isSafeInteger(value)) throw malformed();
  return value;
};

const boolean: Decode = (node) => {
  const value = text(node).toLowerCase();
  if (value !== 'true' && value !== 'false') throw malformed();
  return value === 'true';
};

/** ISO 8601. */
const timestamp: Decode = (node) => {
  const value = Date.parse(text(node));
  if (Number.isNaN(value)) throw malformed();
  return value;
};

/** Returns the children `<name>.1`, `<name>.2`, ..., in the order of their numbers. */
const numbered = (node: FormNode | undefined): readonly FormNode[] =>
  [...(node?.below ?? [])]
    .map(([index, each]) => {
      if (!/^[1-9][0-9]{0,8}$/.test(index)) throw malformed();
      return [Number(index), each] as const;
    })
    .sort(([a], [b]) => a - b)
    .map(([, each]) => each);

function listDecoder(shape: ListShape, dialect: Dialect): Decode {
  const member = compile(shape.member, dialect);
  return (node) => numbered(dialect === 'ec2' ? node : node.below.get('member')).map(member);
}

function mapDecoder(shape: MapShape, dialect: Dialect): Decode {
  const value = compile(shape.value, dialect);
  return (node) =>
    Object.fromEntries(
      numbered(node.below.get('entry')).map((entry) => [
        text(below(entry, 'key')),
        value(below(entry, 'value')),
      ]),
    );
}

function structureDecoder(shape: StructureShape, dialect: Dialect): Decode<Fields> {
  const members = Object.entries(shape.members).map(
    ([name, member]) => [name, shape.wireNames?.[name] ?? name, compile(member, dialect)] as const,
  );
  return (node) => {
    const fields: Record<string, unknown> = {};
    for (const [name, onWire, decode] of members) {
      const member = node.below.get(onWire);
      if (member !== undefined) fields[name] = decode(member);
    }
    return fields;
  };
}

function below(node: FormNode, name: string): FormNode {
  const found = node.below.get(name);
  if (found === undefined) throw malformed();
  return found;
}

const malformed = (): ServiceError =>
  new ServiceError('MalformedInput', 'A request parameter has an invalid value for its type.');
