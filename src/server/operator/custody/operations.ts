import type { StructureShape } from '../../../base/aws/shape.ts';
import { operations } from '../../../base/aws/shapes/lockholm.ts';
import type { SharedApi } from '../../custody/index.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { type OperatorOperation, operatorOperation } from '../../platform/service/operator/operation.ts';
import type { CustodyInput, CustodyOutput } from '../../services/lockholm/index.ts';
import { refuseObjectSubject } from './object-subjects.ts';

/** The types of the custody operations, which come from the API model. */
type CustodyOperation = {
  [Name in keyof SharedApi]: OperatorOperation<Name, CustodyInput<Name>, CustodyOutput<Name>>;
}[keyof SharedApi];

/**
 * Returns the custody operations of the service `lockholm` for the operator's socket, where they cover all
 * accounts.
 */
export const custodyOperations = (api: SharedApi, rows: Rows) =>
  Object.values(operations)
    .filter(({ name }) => name in api)
    .map(({ name, input, output }) =>
      operatorOperation({
        name: name as keyof SharedApi,
        input,
        output: output as StructureShape,
        readOnly: true,
        audit: Object.keys(input.members),
        async run(given) {
          await refuseObjectSubject(rows, given.Subject);
          return { ...(await api[name as keyof SharedApi](given as never)) };
        },
      }),
    ) as readonly OperatorOperation[] as readonly CustodyOperation[];
