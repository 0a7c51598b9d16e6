import { eraseAndRecord } from '../../custody/erasures.ts';
import { type OperatorOperation, operatorOperation } from '../../platform/service/operator/operation.ts';
import { structure } from '../../platform/service/operator/shapes.ts';

/** Erases the rows of deleted and replaced objects, which have their wrapped keys, from the database's files. */
export const eraseStorage = (...parts: Parameters<typeof eraseAndRecord>): OperatorOperation =>
  operatorOperation({
    name: 'EraseStorage',
    input: structure({}),
    output: structure({}),
    readOnly: false,
    approval: 'none',
    audit: [],
    async run() {
      await eraseAndRecord(...parts);
      return {};
    },
  });
