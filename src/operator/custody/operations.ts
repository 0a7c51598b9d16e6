import type { StructureShape } from '../../core/shape.ts';
import { operations } from '../../core/shapes/lockholm.ts';
import type { SharedApi } from '../../custody/api.ts';
import { type OperatorOperation, operatorOperation } from '../../platform/service/operator/operation.ts';
import type { CustodyInput, CustodyOutput } from '../../services/lockholm/index.ts';

/** The model has the types of these operations. */
type CustodyOperation = {
  [Name in keyof SharedApi]: OperatorOperation<Name, CustodyInput<Name>, CustodyOutput<Name>>;
}[keyof SharedApi];

/** Returns the custody operations of the service `lockholm` for the operator's socket, where they cover all accounts. */
export const custodyOperations = (api: SharedApi) =>
  Object.values(operations)
    .filter(({ name }) => name in api)
    .map(({ name, input, output }) =>
      operatorOperation({
        name: name as keyof SharedApi,
        input,
        output: output as StructureShape,
        readOnly: true,
        audit: Object.keys(input.members),
        run: async (given) => ({ ...(await api[name as keyof SharedApi](given as never)) }),
      }),
    ) as readonly OperatorOperation[] as readonly CustodyOperation[];
