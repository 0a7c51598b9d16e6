/**
 * The operator operation DescribeDomain, which reports on the domain keys (the keys that encrypt all stored
 * key material). This file also defines the progress fields that DescribeDomain shares with GetStatus.
 */

import { count, isoTime, listOf, structure, text, type ValueOf } from '@lockholm/base/aws/operator-shapes';
import { DAY_MS } from '@lockholm/base/clock';
import { findPendingRenewal } from '@lockholm/platform/database/pending-renewal';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { type RotationStatus, rotationStatus } from '../domain-keys/rotation.ts';
import type { DomainOperationParts } from './rotate-domain-key.ts';

export type DomainDescription = ValueOf<typeof output>;

const key = structure({ Id: count, Created: text, AgeDays: count });

/** The members that describe unfinished work, which GetStatus has too. Both are optional. */
export const progressMembers = {
  /** Set while a rotation is running. */
  Rotation: structure({ Phase: text, RowsSeen: count, TokensReEncrypted: count, FailedRuns: count }),
  /**
   * After a rotation of the seal, the server replaces its own secrets. Until that is done, this describes
   * what it is waiting for.
   */
  PendingRenewal: text,
};

const output = structure(
  {
    Epoch: count,
    CurrentKey: count,
    Keys: listOf(key),
    ...progressMembers,
  },
  ['Rotation', 'PendingRenewal'],
);

/**
 * Returns the epoch (the version of the list of domain keys), the ids and ages of the domain keys, and the
 * progress of a running rotation.
 */
export const describeDomain = ({ domain, rows, clock }: DomainOperationParts) =>
  operatorOperation({
    name: 'DescribeDomain',
    input: structure({}),
    output,
    readOnly: true,
    audit: [],
    async run() {
      const progress = await describeProgress(rows);
      const { epoch, currentKey, keys } = await domain.settled();
      return {
        Epoch: epoch,
        CurrentKey: currentKey,
        Keys: keys.map(({ id, created }) => ({
          Id: id,
          Created: isoTime(created),
          AgeDays: Math.max(0, Math.floor((clock.now() - created) / DAY_MS)),
        })),
        ...progress,
      };
    },
  });

/** Returns the values of `progressMembers`. Rejects if a row cannot be read. */
export async function describeProgress(
  rows: Rows,
): Promise<Pick<DomainDescription, keyof typeof progressMembers>> {
  const status = await rotationStatus(rows);
  const renewal = await findPendingRenewal(rows);
  return {
    ...(status && { Rotation: shown(status) }),
    ...(renewal && { PendingRenewal: renewal.obstacle }),
  };
}

const shown = ({
  phase,
  seen,
  rewrapped,
  failures,
}: RotationStatus): DomainDescription['Rotation'] & object => ({
  Phase: phase,
  RowsSeen: seen,
  TokensReEncrypted: rewrapped,
  FailedRuns: failures,
});
