/** Defines operations whose input and output are typed by AWS's model of the service. */
import type { Call, Operation, Resolution, Target } from '@lockholm/base/aws/call';
import type { InputOf, Model, NameIn, OutputOf } from '@lockholm/base/aws/shapes/operation-model';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import type { Fields } from '../api/services.ts';
import type { RowsChange } from '../database/rows-contract.ts';

export type ServiceCall = Call<RowsChange>;

/**
 * The declaration of an operation, with its types checked and erased so that all operations of a service fit
 * in one list.
 */
export interface OperationDeclaration<Deps, Member extends string = string> {
  readonly name: string;
  readonly readOnly: boolean;
  /** The input members that the operation handles. A request with another member fails as unsupported. */
  readonly accepts: readonly Member[] | 'all';
  /**
   * The input members that the audit log shows. Listing a sensitive member stops the server from starting.
   */
  readonly audit: readonly Member[];
  /** The IAM actions that the operation needs, if they are not named after it. */
  readonly actions?: readonly string[];
  bind(deps: Deps, action: string): Behaviour;
}

/**
 * The functions that implement an operation. `audit` is only for a service that decodes its own requests,
 * whose inputs have no schemas in the model.
 */
export type Behaviour = Pick<Operation<unknown, unknown, unknown, RowsChange>, 'resolve' | 'run'> &
  Partial<Pick<Operation, 'audit' | 'modelled' | 'runsOnce'>>;

/**
 * An internal call: an operation and its input. The operation is a name, or the declaration of an operation
 * that clients cannot call.
 */
export type OperationRequest = readonly [operation: string | OperationDeclaration<unknown>, input: Fields];

/**
 * Returns the targets (actions and resources) that a call must be authorized for; resolvers.ts has the common
 * resolvers. `resolved` is called only after authorization, so it may reveal that a resource is missing. The
 * audit event names the resources in `journalled`, or by default the resources of all targets.
 */
export type Resolver<Input, Found, Deps> = (
  input: Input,
  call: ServiceCall,
  deps: Deps,
  action: string,
) => MaybePromise<Resolution<() => Found> & { readonly journalled?: readonly Target[] }>;

interface TypedDeclaration<Input, Output, Found, Deps>
  extends Omit<OperationDeclaration<Deps, keyof Input & string>, 'name' | 'bind'> {
  readonly on: Resolver<Input, Found, Deps>;
  run(input: Input, call: ServiceCall, found: Found, deps: Deps): MaybePromise<Output>;
}

/** Returns a service's `operation` function: `operationsOf<typeof model, Deps>()`. */
export const operationsOf =
  <M extends Model, Deps>() =>
  <N extends NameIn<M>, Found>(
    name: N,
    { on, run, ...declaration }: TypedDeclaration<InputOf<M, N>, OutputOf<M, N>, Found, Deps>,
  ): OperationDeclaration<Deps> & { readonly name: N } => ({
    name,
    ...declaration,
    bind: (deps, action) => ({
      async resolve(input, call) {
        const resolution = await on(input, call, deps, action);
        const { resources } = call.record;
        for (const { resource } of resolution.journalled ?? resolution.targets)
          if (resource !== '*' && !resources.includes(resource)) resources.push(resource);
        return resolution;
      },
      run: (input, call, found: () => Found) => run(input, call, found(), deps),
    }),
  });
