import { flag, structure } from '../../../base/aws/operator-shapes.ts';
import { eraseAndRecord } from '../../custody/records/erasures.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';

/**
 * Erases the rows of deleted and replaced objects, which have their wrapped keys, from the database's files.
 */
export const eraseStorage = (hasHistory: boolean, ...parts: Parameters<typeof eraseAndRecord>) =>
  operatorOperation({
    name: 'EraseStorage',
    input: structure({}),
    /** `HasHistory` is set on PostgreSQL, whose files and log the server cannot erase. */
    output: structure({ HasHistory: flag }, ['HasHistory']),
    readOnly: false,
    audit: [],
    async run() {
      await eraseAndRecord(...parts);
      return hasHistory ? { HasHistory: true } : {};
    },
  });
