import { accessKeyId, structure } from '@lockholm/base/aws/operator-shapes';
import { ServiceError } from '@lockholm/base/errors';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { DatabaseCorruption } from '../model/database-corruption.ts';

/**
 * Defines the operator call behind `lockholm admin storage allow-incomplete-listings`. It lets one access key
 * list what a corrupt database still finds. The key gains no permission. The call commits nothing, so it also
 * works if the database can no longer be written.
 */
export const allowIncompleteListings = (corruption: DatabaseCorruption) =>
  operatorOperation({
    name: 'AllowIncompleteListings',
    input: structure({ AccessKeyId: accessKeyId }),
    output: structure({}),
    readOnly: false,
    audit: ['AccessKeyId'],
    run({ AccessKeyId }) {
      if (!corruption.isKnown())
        throw new ServiceError(
          'ConflictException',
          'No corruption of the database is known, so listings are not refused.',
        );
      corruption.allowIncompleteListings(AccessKeyId);
      return {};
    },
  });
