/**
 * Converts between the wire formats (JSON, query forms and XML) and the types in src/base/aws/shapes. In
 * those types, blobs are Uint8Array and timestamps are milliseconds since the epoch.
 */
import type { Shape, StructureShape } from '../../../src/base/aws/shape.ts';
import { children, childText } from './xml.ts';

/** The two variants of AWS's form and XML protocol: that of IAM and STS, and that of EC2. */
export type Dialect = 'query' | 'ec2';
type Fields = Readonly<Record<string, unknown>>;

export const toBase64 = (bytes: Uint8Array): string =>
  btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
export const fromBase64 = (text: string): Uint8Array<ArrayBuffer> =>
  Uint8Array.from(atob(text), (character) => character.charCodeAt(0));

/** Returns the members of a structure that have a value, with their shapes. */
export const membersOf = ({ members }: StructureShape, value: unknown): [string, Shape, unknown][] =>
  Object.entries(members)
    .map(([name, shape]): [string, Shape, unknown] => [name, shape, (value as Fields)[name]])
    .filter(([, , member]) => member !== undefined && member !== null);

/** Copies a value, and replaces each blob and timestamp in it. */
function convert(
  shape: Shape,
  value: unknown,
  leaf: (type: 'blob' | 'timestamp', value: unknown) => unknown,
): unknown {
  switch (shape.type) {
    case 'blob':
    case 'timestamp':
      return leaf(shape.type, value);
    case 'list':
      return (value as readonly unknown[]).map((each) => convert(shape.member, each, leaf));
    case 'map':
      return Object.fromEntries(
        Object.entries(value as Fields).map(([key, each]) => [key, convert(shape.value, each, leaf)]),
      );
    case 'structure':
      return Object.fromEntries(
        membersOf(shape, value).map(([name, member, each]) => [name, convert(member, each, leaf)]),
      );
    default:
      return value;
  }
}

export const toJson = (shape: Shape, value: unknown): unknown =>
  convert(shape, value, (type, each) =>
    type === 'blob' ? toBase64(each as Uint8Array) : Number(each) / 1000,
  );

export const fromJson = (shape: Shape, value: unknown): unknown =>
  convert(shape, value, (type, each) =>
    type === 'blob' ? fromBase64(String(each)) : Math.round(Number(each) * 1000),
  );

/**
 * Returns the parameters of a form. Each name begins with `prefix`, which ends in a dot unless it is empty.
 */
export function toForm(shape: Shape, value: unknown, dialect: Dialect, prefix = ''): [string, string][] {
  const name = prefix.slice(0, -1);
  switch (shape.type) {
    case 'blob':
      return [[name, toBase64(value as Uint8Array)]];
    case 'timestamp':
      return [[name, new Date(value as number).toISOString()]];
    case 'list':
      return (value as readonly unknown[]).flatMap((each, i) =>
        toForm(shape.member, each, dialect, `${prefix}${dialect === 'ec2' ? '' : 'member.'}${i + 1}.`),
      );
    case 'map':
      return Object.entries(value as Fields).flatMap(([key, each], i) => [
        [`${prefix}entry.${i + 1}.key`, key],
        ...toForm(shape.value, each, dialect, `${prefix}entry.${i + 1}.value.`),
      ]);
    case 'structure':
      return membersOf(shape, value).flatMap(([member, inner, each]) =>
        toForm(inner, each, dialect, `${prefix}${shape.wireNames?.[member] ?? member}.`),
      );
    default:
      return [[name, String(value)]];
  }
}

export function fromXml(shape: Shape, element: Element, dialect: Dialect): unknown {
  switch (shape.type) {
    case 'string':
      return element.textContent;
    case 'integer':
    case 'long':
      return Number(element.textContent);
    case 'boolean':
      return element.textContent === 'true';
    case 'blob':
      return fromBase64(element.textContent);
    case 'timestamp':
      return Date.parse(element.textContent);
    case 'list':
      return [...element.children].map((each) => fromXml(shape.member, each, dialect));
    case 'map':
      return Object.fromEntries(
        children(element, 'entry').flatMap((entry) =>
          children(entry, 'value').map((each) => [
            childText(entry, 'key'),
            fromXml(shape.value, each, dialect),
          ]),
        ),
      );
    case 'structure':
      return Object.fromEntries(
        Object.entries(shape.members).flatMap(([name, member]) => {
          const wireName = shape.wireNames?.[name] ?? name;
          const tag = dialect === 'ec2' ? wireName.charAt(0).toLowerCase() + wireName.slice(1) : name;
          return children(element, tag).map((each) => [name, fromXml(member, each, dialect)]);
        }),
      );
  }
}

/** Returns the SHA-256 hash in base64. */
export async function sha256(content: string | ArrayBuffer): Promise<string> {
  const bytes = typeof content === 'string' ? new TextEncoder().encode(content) : content;
  return toBase64(new Uint8Array(await crypto.subtle.digest('SHA-256', bytes)));
}
