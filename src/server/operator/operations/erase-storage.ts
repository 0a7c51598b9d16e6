import { flag, structure } from '../../../base/aws/operator-shapes.ts';
import { ServiceError } from '../../../base/errors.ts';
import { eraseAndRecord } from '../../custody/sources/server.ts';
import { StoreError } from '../../platform/database/contract.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';

/**
 * Erases deleted rows from the database's files, because the rows of deleted and replaced objects contain
 * their encrypted keys.
 */
export const eraseStorage = (hasHistory: boolean, ...parts: Parameters<typeof eraseAndRecord>) =>
  operatorOperation({
    name: 'EraseStorage',
    input: structure({}),
    /** `HasHistory` is set on PostgreSQL, whose files and write-ahead log the server cannot erase. */
    output: structure({ HasHistory: flag }, ['HasHistory']),
    readOnly: false,
    audit: [],
    async run() {
      await eraseAndRecord(...parts).catch(explainFailure);
      return hasHistory ? { HasHistory: true } : {};
    },
  });

/**
 * Converts a failed erasure to an error that includes the cause. The usual response would only advise a
 * retry, but the operator may have to stop another program that reads the database first.
 */
function explainFailure(error: unknown): never {
  if (!(error instanceof StoreError && error.code === 'unavailable')) throw error;
  throw new ServiceError('ErasureFailedException', `The erasure failed: ${error.message}.`, 'server', error);
}
