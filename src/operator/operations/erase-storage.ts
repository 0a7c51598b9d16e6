import type { Operation } from '../../core/call.ts';
import { eraseAndRecord } from '../../custody/erasures.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';
import { structure } from '../../platform/service/operator/shapes.ts';

/** Erases the rows of deleted and replaced objects, which have their wrapped keys, from the database's files. */
export const eraseStorage = (...parts: Parameters<typeof eraseAndRecord>): Operation =>
  operatorOperation({
    name: 'EraseStorage',
    input: structure({}),
    output: structure({}),
    readOnly: false,
    audit: [],
    async run() {
      await eraseAndRecord(...parts);
      return {};
    },
  });
