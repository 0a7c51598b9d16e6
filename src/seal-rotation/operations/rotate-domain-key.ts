/** The operator operation that rotates the domain key, which encrypts all stored key material. */

import { count, structure } from '@lockholm/base/aws/operator-shapes';
import type { Clock } from '@lockholm/base/clock';
import { ServiceError } from '@lockholm/base/errors';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { Domain } from '../domain-keys/domain.ts';
import { rotationStatus, scheduleRotation } from '../domain-keys/rotation.ts';

export interface DomainOperationParts {
  readonly domain: Domain;
  readonly rows: Rows;
  readonly clock: Clock;
}

/** Begins a rotation, which runs in the background. DescribeDomain returns its progress. */
export const rotateDomainKey = ({ domain, rows, clock }: DomainOperationParts) =>
  operatorOperation({
    name: 'RotateDomainKey',
    input: structure({}),
    output: structure({
      /** The domain key that is replaced. */
      FromKey: count,
    }),
    readOnly: false,
    audit: [],
    async run(_, call) {
      if ((await rotationStatus(rows)) !== undefined)
        throw new ServiceError(
          'RotationInProgressException',
          'A rotation of the domain key is under way. To see its progress: lockholm status',
        );
      const { currentKey } = await domain.settled();
      call.record.additionalEventData = { fromKey: currentKey };
      await call.commit(scheduleRotation(clock.now(), currentKey));
      return { FromKey: currentKey };
    },
  });
