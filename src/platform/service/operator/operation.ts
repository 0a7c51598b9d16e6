/** Defines operations of the operator's socket. */
import type { Call, Operation } from '../../../core/call.ts';
import { type AccountId, assertDefined, parseAccountId } from '../../../core/ids.ts';
import type { Json, JsonObject } from '../../../core/json.ts';
import type { StructureShape } from '../../../core/shape.ts';
import { OPERATOR_SERVICE } from '../../auth/authorizer.ts';
import type { RowsChange } from '../../database/rows-contract.ts';
import type { ValueOf } from './shapes.ts';

/** The account under which the journal lists what operators do. No tenant can have it. */
export const OPERATOR_ACCOUNT: AccountId = assertDefined(parseAccountId('999999999999'), 'account');

export type OperatorCall = Call<RowsChange>;

interface Row<Input extends StructureShape, Output extends StructureShape> {
  readonly name: string;
  readonly input: Input;
  readonly output: Output;
  readonly readOnly: boolean;
  /** Input members that the journal shows. Never a secret. */
  readonly audit: readonly (keyof Input['members'] & string)[];
  run(input: ValueOf<Input>, call: OperatorCall): Promise<ValueOf<Output>> | ValueOf<Output>;
}

/**
 * Builds an operation. Its input and output types are derived from the shapes, so using a member that is not sent on
 * the wire is a compile error.
 */
export function operatorOperation<Input extends StructureShape, Output extends StructureShape>(
  row: Row<Input, Output>,
): Operation {
  const { name, input, output, readOnly } = row;
  const operation: Operation<unknown, unknown, null, RowsChange> = {
    name,
    input,
    output,
    readOnly,
    resolve: (_, { account }) => ({
      resolved: null,
      targets: [{ action: `${OPERATOR_SERVICE}:${name}`, resource: '*', account }],
    }),
    run: (given, call) => row.run(given as ValueOf<Input>, call),
    audit: (given) => shownMembers(given as JsonObject, row.audit),
  };
  return operation as unknown as Operation;
}

function shownMembers(input: JsonObject, members: readonly string[]): JsonObject {
  const shown: Record<string, Json> = {};
  for (const member of members) {
    const value = input[member];
    if (value !== undefined) shown[member.charAt(0).toLowerCase() + member.slice(1)] = value;
  }
  return shown;
}
