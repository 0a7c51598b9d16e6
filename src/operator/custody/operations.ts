import type { StructureShape } from '../../core/shape.ts';
import { operations } from '../../core/shapes/lockholm.ts';
import type { SharedApi } from '../../custody/api.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';

/** Returns the custody operations of the service `lockholm` for the operator's socket, where they cover all accounts. */
export const custodyOperations = (api: SharedApi) =>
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

type CustodyCalls = { readonly [Name in keyof SharedApi]: NonNullable<(typeof operations)[Name]['types']> };

declare module '../../platform/service/operator/api.ts' {
  interface OperatorApi extends CustodyCalls {}
}
