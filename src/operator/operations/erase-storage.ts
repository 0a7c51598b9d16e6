import { flag, structure } from '@lockholm/base/aws/operator-shapes';
import { ServiceError } from '@lockholm/base/errors';
import { eraseAndRecord } from '@lockholm/custody-report/sources/server';
import { StoreError } from '@lockholm/platform/database/contract';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';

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
