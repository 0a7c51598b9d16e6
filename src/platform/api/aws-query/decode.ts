/**
 * Decodes a form into the input of an operation, with decoders compiled from its shape. Unknown parameters are ignored.
 */
import { ServiceError } from '../../../core/errors.ts';
import type { ListShape, MapShape, Shape, StructureShape } from '../../../core/shape.ts';
import { decodeBase64 } from '../json/base64.ts';
import type { Fields } from '../services.ts';
import type { FormNode } from './form.ts';

type Decode<T = unknown> = (node: FormNode) => T;

/** Returns a decoder that throws MalformedInput for a value of the wrong type. It does not check constraints. */
export const compileForm = (shape: StructureShape): Decode<Fields> => structureDecoder(shape);

function compile(shape: Shape): Decode {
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
      return listDecoder(shape);
    case 'map':
      return mapDecoder(shape);
    case 'structure':
      return structureDecoder(shape);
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

/** `<name>.1`, `<name>.2`, ..., in the order of their numbers. */
const numbered = (node: FormNode, name: string): readonly FormNode[] =>
  [...(node.below.get(name)?.below ?? [])]
    .map(([index, each]) => {
      if (!/^[1-9][0-9]{0,8}$/.test(index)) throw malformed();
      return [Number(index), each] as const;
    })
    .sort(([a], [b]) => a - b)
    .map(([, each]) => each);

function listDecoder(shape: ListShape): Decode {
  const member = compile(shape.member);
  return (node) => numbered(node, 'member').map(member);
}

function mapDecoder(shape: MapShape): Decode {
  const value = compile(shape.value);
  return (node) =>
    Object.fromEntries(
      numbered(node, 'entry').map((entry) => [text(below(entry, 'key')), value(below(entry, 'value'))]),
    );
}

function structureDecoder(shape: StructureShape): Decode<Fields> {
  const members = Object.entries(shape.members).map(([name, member]) => [name, compile(member)] as const);
  return (node) => {
    const fields: Record<string, unknown> = {};
    for (const [name, decode] of members) {
      const member = node.below.get(name);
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
