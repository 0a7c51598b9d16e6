/**
 * Helpers that define the input and output shapes of operations, and derive TypeScript types from them. Each
 * field is thus declared once, for the wire format, the server and the CLI. The operator's API uses them, and
 * so do the APIs `lockholm` and `xks` (declare-api.ts).
 */
import type { Shape, StructureShape } from './shape.ts';

type Members = Readonly<Record<string, Shape>>;

interface Structure<M extends Members, Optional extends string> extends StructureShape {
  readonly members: M;
  readonly required: readonly Exclude<keyof M & string, Optional>[];
}

/**
 * The TypeScript type of the values that a shape (a schema) describes, as operations take and return them. In
 * JSON, a `Blob` is a string of base64.
 */
export type ValueOf<S, Blob = Uint8Array> = S extends { readonly type: 'structure' }
  ? StructureValue<S, Blob>
  : S extends { readonly type: 'list'; readonly member: infer Member }
    ? readonly ValueOf<Member, Blob>[]
    : S extends { readonly type: 'map'; readonly value: infer Value }
      ? Readonly<Record<string, ValueOf<Value, Blob>>>
      : S extends { readonly type: 'string'; readonly enum: readonly (infer Word)[] }
        ? Word
        : S extends { readonly type: 'string' }
          ? string
          : S extends { readonly type: 'blob' }
            ? Blob
            : S extends { readonly type: 'boolean' }
              ? boolean
              : number;

type StructureValue<S, Blob> = S extends {
  readonly members: infer M;
  readonly required: readonly (infer Required)[];
}
  ? string extends keyof M
    ? Readonly<Record<string, unknown>>
    : Flat<
        { readonly [Name in keyof M as Name extends Required ? Name : never]: ValueOf<M[Name], Blob> } & {
          readonly [Name in keyof M as Name extends Required ? never : Name]?:
            | ValueOf<M[Name], Blob>
            | undefined;
        }
      >
  : never;

/** Flattens an intersection into one object type, so that compiler errors show its members. */
type Flat<T> = { [Name in keyof T]: T[Name] };

/** Returns a structure shape whose members are required unless they are listed in `optional`. */
export function structure<const M extends Members, const Optional extends keyof M & string = never>(
  members: M,
  optional: readonly Optional[] = [],
): Structure<M, Optional> {
  const isRequired = (name: string): name is Exclude<keyof M & string, Optional> =>
    !(optional as readonly string[]).includes(name);
  return { type: 'structure', members, required: Object.keys(members).filter(isRequired) };
}

export const text = { type: 'string' } as const;
export const count = { type: 'long' } as const;
export const flag = { type: 'boolean' } as const;
export const listOf = <const Member extends Shape>(member: Member) => ({ type: 'list', member }) as const;
export const oneOf = <const Word extends string>(...words: readonly Word[]) =>
  ({ type: 'string', enum: words }) as const;
export const accountId = { type: 'string', pattern: '[0-9]{12}' } as const;
export const accessKeyId = { type: 'string', pattern: '[A-Z0-9]{16,128}' } as const;

/**
 * A name that is shown in lists. It has no line breaks, control characters or marks that change the text's
 * direction.
 */
export const displayName = {
  type: 'string',
  min: 1,
  max: 128,
  pattern: '[^\\x00-\\x1f\\x7f-\\x9f\\u2028-\\u202e\\u2066-\\u2069]+',
} as const;

/** Formats milliseconds since the epoch as ISO 8601, the format of all times shown to operators. */
export const isoTime = (ms: number): string => new Date(ms).toISOString();
