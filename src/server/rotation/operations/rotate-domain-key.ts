/** The operator operation that rotates the domain key, which encrypts all stored key material. */

import { count, structure } from '../../../base/aws/operator-shapes.ts';
import type { Clock } from '../../../base/clock.ts';
import { ServiceError } from '../../../base/errors.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';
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
