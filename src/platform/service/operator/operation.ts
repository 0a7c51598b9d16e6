/**
 * Defines the operations of the operator API, which is served on a local socket. On a server with
 * *custodians*, some operations need the approval of several of those people; declarations.ts lists which.
 */

import type { ApprovedAction } from '@lockholm/audit-verifier/approvals/actions';
import type { SingleAccountAction } from '@lockholm/audit-verifier/approvals/approved-operations';
import type { CoveredAction, Rules } from '@lockholm/audit-verifier/approvals/rules';
import type { Call, Operation } from '@lockholm/base/aws/call';
import type { ValueOf } from '@lockholm/base/aws/operator-shapes';
import type { StructureShape } from '@lockholm/base/aws/shape';
import { type AccountId, assertDefined } from '@lockholm/base/ids';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import type { Json, JsonObject } from '@lockholm/base/text/json';
import { OPERATOR_SERVICE } from '../../auth/authorizer.ts';
import type { RowsChange } from '../../database/rows-contract.ts';
import { type Declaration, type DeclaredName, declarations } from './declarations.ts';

export interface OperatorCall extends Call<RowsChange> {
  /**
   * Set if custodians approved the call. `commit` then also marks the request as used, and records its
   * signatures in the audit log.
   */
  readonly approved?: ApprovedAction;
}

/** Describes an action to the custodians who are asked to approve it. */
export interface Description {
  /** Full sentences that say what will happen. A request for approval is void once these sentences change. */
  readonly effects: readonly string[];
  /** The accounts whose audit logs get the action, its signatures and its review. */
  readonly accounts: readonly AccountId[] | 'all';
  /**
   * The account that the action concerns, if the operation's own input does not name it. The request then has
   * it as `input.AccountId`, by which a tenant verifies that the approval was given for its account.
   */
  readonly account?: AccountId;
  /**
   * Values that never recur, such as the versions of database rows. List one for any state that could change
   * and then change back. A request is void once these values change, so it cannot become valid again when
   * `effects` is true again.
   */
  readonly boundTo: readonly number[];
  /**
   * The public key (age recipient) to which the action's secret is encrypted. `effects` MUST name it too,
   * because only `effects` is signed.
   */
  readonly recipient?: string;
}

/**
 * The members of an operation that needs approval on a server with custodians.
 *
 * The operation's input MUST have no blobs and no secrets. Its `run` MUST call `commit`, with the rows of the
 * action or of its job, before any effect that could happen twice.
 */
export interface ApprovalHooks<Input, Described extends Description = Description> {
  /** Returns true for input that needs no approval, such as a dry run. */
  isExempt?(input: Input): boolean;
  /**
   * Describes the action for its approvers, or throws ServiceError if it cannot be done. It is called again
   * before `run`, and the request is refused if the sentences have changed.
   */
  describe(input: Input): MaybePromise<Described>;
  /**
   * Set only for the action that repairs the audit log when its witnesses (external services that cosign it)
   * can no longer do so.
   */
  readonly isUnwitnessed?: true;
  /**
   * Returns the approval rules that the action puts in force. Every custodian's key that is new in those
   * rules must sign too.
   */
  newRules?(input: Input): Promise<Rules>;
}

export interface OperatorOperation<Name extends string = string, Input = unknown, Output = unknown>
  extends Operation<unknown, unknown, unknown, RowsChange> {
  readonly name: Name;
  /** Carries the types of its JSON for api.ts, and never has a value. */
  readonly types?: { readonly input: Input; readonly output: Output };
  readonly declaration: Declaration;
  readonly approval: (ApprovalHooks<JsonObject> & { readonly action: CoveredAction }) | 'none';
}

interface OperationDefinition<
  Name extends string,
  Input extends StructureShape,
  Output extends StructureShape,
> {
  readonly name: Name;
  readonly input: Input;
  readonly output: Output;
  readonly readOnly: boolean;
  /** Input members that the audit log shows. Never a secret. */
  readonly audit: readonly (keyof Input['members'] & string)[];
  run(input: ValueOf<Input>, call: OperatorCall): Promise<ValueOf<Output>> | ValueOf<Output>;
}

/** An operation has `approval` exactly if its declaration has an action. */
type ApprovalOf<Declared, Input> = Declared extends { readonly action: infer Action extends CoveredAction }
  ? { readonly approval: ApprovalHooks<Input, DescriptionOf<Action, Input>> }
  : { readonly approval?: never };

/** A single-account operation must describe its account, unless its input already names it. */
type DescriptionOf<Action, Input> = Action extends SingleAccountAction
  ? 'AccountId' extends keyof Input
    ? Description
    : Description & { readonly account: AccountId }
  : Description;

/**
 * Builds an operation that has an entry in declarations.ts. Its input and output types are derived from its
 * schemas (`input` and `output`), so using a member that is not sent on the wire is a compile error.
 */
export function operatorOperation<
  const Name extends DeclaredName,
  Input extends StructureShape,
  Output extends StructureShape,
>(
  definition: OperationDefinition<Name, Input, Output> &
    NoInfer<ApprovalOf<(typeof declarations)[Name], ValueOf<Input>>>,
): NoInfer<OperatorOperation<Name, ValueOf<Input, string>, ValueOf<Output, string>>> {
  return unlistedOperation<Name, Input, Output>(
    declarations[definition.name],
    definition,
    definition.approval,
  );
}

/** Builds an operation that the documentation does not list, because it is derived from another operation. */
export function unlistedOperation<
  const Name extends string,
  Input extends StructureShape,
  Output extends StructureShape,
>(
  declaration: Declaration,
  definition: OperationDefinition<Name, Input, Output>,
  coverage?: ApprovalHooks<never>,
): NoInfer<OperatorOperation<Name, ValueOf<Input, string>, ValueOf<Output, string>>> {
  const { name, input, output, readOnly } = definition;
  const { action } = declaration;
  return {
    name,
    input,
    output,
    readOnly,
    declaration,
    approval:
      action === undefined
        ? 'none'
        : { ...(assertDefined(coverage, 'coverage') as ApprovalHooks<JsonObject>), action },
    resolve: (_, { account }) => ({
      resolved: null,
      targets: [{ action: `${OPERATOR_SERVICE}:${name}`, resource: '*', account }],
    }),
    run: (given, call) => definition.run(given as ValueOf<Input>, call),
    audit: (given) => shownMembers(given as JsonObject, definition.audit),
  };
}

function shownMembers(input: JsonObject, members: readonly string[]): JsonObject {
  const shown: Record<string, Json> = {};
  for (const member of members) {
    const value = input[member];
    if (value !== undefined) shown[member.charAt(0).toLowerCase() + member.slice(1)] = value;
  }
  return shown;
}
