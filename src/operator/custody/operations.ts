import type { StructureShape } from '@lockholm/base/aws/shape';
import { operations } from '@lockholm/base/aws/shapes/lockholm';
import type { SharedApi } from '@lockholm/custody-report';
import type { CustodyInput, CustodyOutput } from '@lockholm/lockholm-api';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { type OperatorOperation, operatorOperation } from '@lockholm/platform/service/operator/operation';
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
