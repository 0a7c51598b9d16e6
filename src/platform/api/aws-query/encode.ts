/**
 * Encodes the responses of the AWS query protocol as XML or JSON, with encoders compiled from the operation's
 * output shape (its schema in AWS's model of the API). Absent members are left out.
 */
import type { Shape, StructureShape } from '@lockholm/base/aws/shape';
import { compileEncoder, type Encode as EncodeJson } from '../json/encode.ts';
import type { Reply } from '../protocol.ts';
import { writeXml, type XmlElement, type XmlValue } from '../rest-xml/xml.ts';
import type { Dialect } from './form.ts';

type Encode = (value: unknown) => XmlValue;

export const XML_TYPE = 'text/xml';
export const JSON_TYPE = 'application/json';

/**
 * Returns the XML response encoder of an operation. Without an output shape, the response has only the
 * request id.
 */
export function compileResult(
  name: string,
  output: StructureShape | null,
  namespace: string,
): (value: unknown) => Reply {
  const encode = output === null ? undefined : compile(output, 'query');
  return (value) => {
    const result = encode === undefined ? {} : { [`${name}Result`]: encode(value) };
    return {
      status: 200,
      contentType: XML_TYPE,
      body: ({ requestId }) =>
        writeXml(`${name}Response`, { ...result, ResponseMetadata: { RequestId: requestId } }, namespace),
    };
  };
}

/**
 * Returns the response encoder for clients that accept only JSON, such as Kubernetes authenticators. They are
 * rare, so it is compiled on first use.
 */
export function compileJsonResult(name: string, output: StructureShape | null): (value: unknown) => Reply {
  let encode: EncodeJson | undefined;
  return (value) => {
    if (output !== null) encode ??= compileEncoder(output);
    const result = encode === undefined ? '' : `"${name}Result":${encode(value)},`;
    return {
      status: 200,
      contentType: JSON_TYPE,
      body: ({ requestId }) =>
        `{"${name}Response":{${result}"ResponseMetadata":{"RequestId":${JSON.stringify(requestId)}}}}`,
    };
  };
}

function compile(shape: Shape, dialect: Dialect): Encode {
  switch (shape.type) {
    case 'string':
    case 'integer':
    case 'long':
    case 'boolean':
      return String;
    case 'blob':
      return (value) => Buffer.from(value as Uint8Array).toString('base64');
    case 'timestamp':
      if (dialect === 'ec2') return (value) => new Date(value as number).toISOString();
      return (value) => new Date(value as number).toISOString().replace(/\.[0-9]+/, '');
    case 'list': {
      const member = compile(shape.member, dialect);
      return (value) => ({
        [dialect === 'ec2' ? 'item' : 'member']: (value as readonly unknown[]).map(member),
      });
    }
    case 'map': {
      const each = compile(shape.value, dialect);
      return (value) => ({
        entry: Object.entries(value as object).map(([key, entry]) => ({ key, value: each(entry) })),
      });
    }
    case 'structure':
      return structureEncoder(shape, dialect);
  }
}

export function structureEncoder(shape: StructureShape, dialect: Dialect): Encode {
  const wireName = (name: string) =>
    dialect === 'ec2'
      ? (shape.wireNames?.[name] ?? name).replace(/^./, (first) => first.toLowerCase())
      : name;
  const members = Object.entries(shape.members).map(
    ([name, member]) => [name, wireName(name), compile(member, dialect)] as const,
  );
  return (value) => {
    const fields = value as Readonly<Record<string, unknown>>;
    const element: Record<string, XmlValue> = {};
    for (const [name, onWire, encode] of members) {
      const field = fields[name];
      if (field !== undefined) element[onWire] = encode(field);
    }
    return element satisfies XmlElement;
  };
}
