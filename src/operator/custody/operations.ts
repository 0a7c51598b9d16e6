import type { StructureShape } from '../../core/shape.ts';
import { operations } from '../../core/shapes/lockholm.ts';
import type { SharedApi } from '../../custody/api.ts';
import { type OperatorOperation, operatorOperation } from '../../platform/service/operator/operation.ts';

/** Returns the custody operations of the service `lockholm` for the operator's socket, where they cover all accounts. */
export const custodyOperations = (api: SharedApi): readonly OperatorOperation[] =>
  Object.values(operations)
    .filter(({ name }) => name in api)
    .map(({ name, input, output }) =>
      operatorOperation({
        name,
        input,
        output: output as StructureShape,
        readOnly: true,
        approval: 'none',
        audit: Object.keys(input.members),
        run: async (given) => ({ ...(await api[name as keyof SharedApi](given as never)) }),
      }),
    );
