/** Lists the members of models, requests and responses by their paths, such as `Tags.Key`. */
import * as s3Sdk from '@aws-sdk/client-s3';
import type { Shape } from '../../../src/base/aws/shape.ts';
import { validValue } from '../../support/valid-input.ts';

export type Input = Readonly<Record<string, unknown>>;
export type Leaf = readonly [path: string, value: string];

const join = (path: string, name: string): string => (path === '' ? name : `${path}.${name}`);

/** Returns the shape of each member that has no members of its own. */
export function membersOf(shape: Shape, path = ''): (readonly [path: string, shape: Shape])[] {
  if (shape.type === 'list') return membersOf(shape.member, path);
  if (shape.type !== 'structure') return [[path, shape]];
  return Object.entries(shape.members).flatMap(([name, inner]) => membersOf(inner, join(path, name)));
}

export function leavesOf(value: unknown, path = ''): Leaf[] {
  if (value === undefined || value === null) return [];
  if (value instanceof Date) return [[path, value.toISOString()]];
  if (Array.isArray(value)) return value.flatMap((each) => leavesOf(each, path));
  if (typeof value !== 'object') return [[path, String(value)]];
  return Object.entries(value).flatMap(([name, inner]) => leavesOf(inner, join(path, name)));
}

/** Like `leavesOf`, for the text of a response in JSON or XML. IAM percent-encodes its policies. */
export function leavesOfText(text: string): Leaf[] {
  if (!text.startsWith('<')) return leavesOf(JSON.parse(text || '{}'));
  return [...text.matchAll(/<(\w+)>(?=((?:<member>[^<]*<\/member>)+|[^<]*)<\/\1>)/g)].flatMap(
    ([, name = '', content = '']) =>
      content
        .split(/<\/?member>/)
        .map((value): Leaf => [name, value.startsWith('%7B') ? decodeURIComponent(value) : value]),
  );
}

/** Returns a copy of `value` in which the member at `path` is set, in the first item of each list. */
export function withMember(shape: Shape, value: unknown, path: readonly string[], leaf: unknown): unknown {
  if (shape.type === 'list') {
    const [first, ...rest] = (value ?? []) as unknown[];
    return [withMember(shape.member, first, path, leaf), ...rest];
  }
  const [name = '', ...rest] = path;
  const inner = shape.type === 'structure' ? shape.members[name] : undefined;
  if (inner === undefined) return leaf;
  const members = (value ?? {}) as Input;
  return { ...members, [name]: withMember(inner, members[name], rest, leaf) };
}

/** Returns the values to try. Long enumerations are left out, because they name slow kinds of key. */
export function valuesOf(shape: Shape, isWritten: boolean): readonly unknown[] {
  if (shape.type === 'boolean') return [true, false];
  if (shape.type === 'string' && shape.enum !== undefined && shape.enum.length <= 4) return shape.enum;
  if (isWritten) return [];
  return [shape.type === 'string' && !shape.enum ? 'sample'.padEnd(shape.min ?? 0, 'x') : validValue(shape)];
}

/** Returns the input of an S3 operation from the SDK's model, because the server has no model of S3. */
export const s3Input = (name: string): Shape => fromSchema((Reflect.get(s3Sdk, `${name}$`) as unknown[])[4]);

/** Converts a static schema of Smithy: a number for a simple type, or an array that begins with its kind. */
function fromSchema(schema: unknown): Shape {
  if (typeof schema === 'function') return fromSchema(schema());
  if (typeof schema === 'number') {
    if (schema & 64) return { type: 'list', member: fromSchema(schema - 64) };
    return { type: schema === 1 ? 'integer' : schema === 2 ? 'boolean' : 'string' };
  }
  const parts = schema as unknown[];
  if (parts.length === 2) return fromSchema(parts[0]);
  const [kind, , , , content, schemas] = parts;
  if (kind === 1) return { type: 'list', member: fromSchema(content) };
  if (kind !== 3 && kind !== 4) return fromSchema(content);
  const members = (content as string[]).map((name, i) => [name, fromSchema((schemas as unknown[])[i])]);
  return { type: 'structure', members: Object.fromEntries(members), required: [] };
}
