/**
 * The types of the operator API, for the CLI commands that call it. This file has no run-time code, so a
 * command is type-checked against an operation without loading the operation or its service.
 */
import type { OperatorOperation } from './operation.ts';

/**
 * The input and output of each operation, by name. It is empty here: each subsystem adds its own operations,
 * with
 *
 *     declare module '@lockholm/platform/service/operator/api' {
 *       interface OperatorApi extends ApiOf<typeof operatorOperations> {}
 *     }
 *
 * @public Those declarations extend this interface only if it is exported.
 */
export interface OperatorApi extends Record<never, never> {}

/** The entries for a function that returns a list of operations. */
export type ApiOf<List extends (started: never) => readonly OperatorOperation[]> = {
  // An operation whose type was erased is left out, because it would make every name valid.
  readonly [One in ReturnType<List>[number] as string extends One['name'] ? never : One['name']]: NonNullable<
    One['types']
  >;
};

export type OperatorName = keyof OperatorApi;
export type OperatorOutput<Name extends OperatorName> = OperatorApi[Name]['output'];

/** An optional member may be undefined, because JSON omits it. */
export type OperatorInput<Name extends OperatorName> = MayBeUndefined<OperatorApi[Name]['input']>;

type MayBeUndefined<Input> = {
  [Member in keyof Input]: undefined extends Input[Member] ? Input[Member] | undefined : Input[Member];
};

/**
 * The type of a parameter that takes an operation's input, and infers `Given` from the argument. The server
 * ignores unknown members, and TypeScript reports them only in a plain literal. This also finds them in a
 * spread or a variable.
 */
export type ExactInput<Name extends OperatorName, Given> = Given &
  NoInfer<OperatorInput<Name> & WithoutUnknown<Given, OperatorInput<Name>>>;

/** No value has this type. Its name and its argument appear in the compiler's error. */
interface UnknownInputMember<Name> {
  readonly unknownInputMember: Name;
}

/** Refuses each member that `Wanted` lacks, at any depth. */
type WithoutUnknown<Given, Wanted> = Given extends string
  ? Given
  : Given extends readonly (infer Item)[]
    ? readonly WithoutUnknown<Item, Wanted extends readonly (infer DesiredItem)[] ? DesiredItem : never>[]
    : {
        [Member in keyof Given]: Member extends keyof Wanted
          ? WithoutUnknown<Given[Member], NonNullable<Wanted[Member]>>
          : UnknownInputMember<Member>;
      };
