/**
 * Declares the operations of Lockholm's own AWS-style APIs, `lockholm` and `xks`. One declaration gives an
 * operation its validation, its TypeScript types and its help text. Inputs and outputs are built with
 * operator-shapes.ts, and this file adds what only these APIs need.
 */
import type { ValueOf } from './operator-shapes.ts';
import type { Shape, StructureShape } from './shape.ts';
import type { OperationModel } from './shapes/operation-model.ts';

/** A number of 32 bits. `count` has 64. */
export const integer = { type: 'integer' } as const;
/** In TypeScript, milliseconds since the epoch. */
export const timestamp = { type: 'timestamp' } as const;

/** Returns a copy of a shape with the text that `aws lockholm <operation> help` shows for the member. */
export const doc = <S extends Shape>(shape: S, documentation: string): S => ({ ...shape, documentation });

interface Declaration {
  readonly documentation: string;
  readonly input: StructureShape;
  /** null if the response has an empty body. */
  readonly output: StructureShape | null;
}

type Declared<D extends Declaration> = Pick<Declaration, 'documentation'> &
  OperationModel<ValueOf<D['input']>, D['output'] extends null ? void : ValueOf<D['output']>>;

/** Turns declarations, by operation name, into the `operations` of a service model. */
export function declareOperations<const All extends Readonly<Record<string, Declaration>>>(all: All) {
  const named = Object.entries(all).map(([name, declaration]) => [name, { name, ...declaration }]);
  return Object.fromEntries(named) as { readonly [Name in keyof All]: Declared<All[Name]> };
}

export type RequestOf<Operation extends OperationModel> = NonNullable<Operation['types']>['input'];
export type ResponseOf<Operation extends OperationModel> = NonNullable<Operation['types']>['output'];
