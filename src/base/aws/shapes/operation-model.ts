import type { StructureShape } from '../shape.ts';

/** One operation of a service model. */
export interface OperationModel<Input = unknown, Output = unknown> {
  /** Carries the types for the compiler, and never has a value. */
  readonly types?: { readonly input: Input; readonly output: Output };
  readonly name: string;
  readonly input: StructureShape;
  /** null where the model has no output shape: the reply is 200 with an empty body. */
  readonly output: StructureShape | null;
}

/** A service's file in this folder, imported as a namespace. */
export interface Model {
  readonly metadata: {
    readonly serviceFullName: string;
    readonly apiVersion: string;
    readonly targetPrefix?: string;
    readonly xmlNamespace?: string;
  };
  readonly operations: Readonly<Record<string, OperationModel>>;
}

export type NameIn<M extends Model> = keyof M['operations'] & string;
export type InputOf<M extends Model, N extends NameIn<M>> = NonNullable<M['operations'][N]['types']>['input'];
export type OutputOf<M extends Model, N extends NameIn<M>> = NonNullable<
  M['operations'][N]['types']
>['output'];

export const operationModel = <Input, Output>(
  name: string,
  input: StructureShape,
  output: StructureShape | null,
): OperationModel<Input, Output> => ({ name, input, output });
